using System.Globalization;
using Npgsql;
using PgCluster.Adapters.Process;
using PgCluster.Engine.Nodes;

namespace PgCluster.Adapters.Postgres;

/// <content>Primary or standby: promotion, the upstream, replay, and the settings in postgresql.auto.conf that go with them.</content>
internal sealed partial class LocalPostgresServer
{
    private static readonly string[] UpstreamSettings = ["primary_conninfo", "primary_slot_name"];

    public async Task<int> PromoteAsync(CancellationToken cancellationToken)
    {
        const string IsStandby = "SELECT pg_is_in_recovery()";
        const string Timeline = "SELECT substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8)";
        var began = _time.GetTimestamp();
        using var change = BeginRoleChange();
        try
        {
            await LeaveArchiveAsync(onlyIfHanging: false, cancellationToken);
            var postmaster = FindPostmaster() ?? throw Unavailable("cannot be promoted: it does not run");
            await using (var connection = await _sql.OpenAsync(cancellationToken))
            {
                var wasStandby = await PostgresConnection.ScalarAsync(connection, IsStandby, cancellationToken) == "True";
                if (wasStandby)
                {
                    await InheritUnarchivedWalAsync(postmaster, connection, cancellationToken);

                    // The same two steps as pg_promote and pg_ctl, which then look ten times a second only.
                    var file = Path.Combine(_options.DataDirectory, "promote");
                    DurableFile.Replace(file, "", PrivateFile, Owner, flush: false);
                    if (!postmaster.Signal(UnixSignal.User1))
                    {
                        File.Delete(file);
                        throw Unavailable("cannot be promoted: its postmaster is gone");
                    }

                    var looked = _time.GetTimestamp();
                    (Lsn Replayed, long Since)? stuck = null;
                    while (await PostgresConnection.ScalarAsync(connection, IsStandby, cancellationToken) == "True")
                    {
                        if (_time.GetElapsedTime(looked) > BetweenConflicts)
                        {
                            stuck = await EndConflictsAsync(connection, stuck, cancellationToken);
                            looked = _time.GetTimestamp();
                        }

                        await PollDelayAsync(cancellationToken);
                    }
                }

                var text = await PostgresConnection.ScalarAsync(connection, Timeline, cancellationToken);
                var timeline = int.Parse(text!, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture);
                if (wasStandby)
                {
                    PostgresLog.Promoted(_logger, _options.NodeName, timeline, ElapsedMs(began));
                }

                return timeline;
            }
        }
        catch (Exception e) when (e is NpgsqlException or TimeoutException)
        {
            throw Unavailable("could not be promoted", e);
        }
    }

    /// <summary>Clients wait for the promotion: whoever only reads must not hold it up. Returns since when replay has waited at the same place; null when it does not wait.</summary>
    private async Task<(Lsn Replayed, long Since)?> EndConflictsAsync(NpgsqlConnection connection, (Lsn Replayed, long Since)? before, CancellationToken cancellationToken)
    {
        var inVain = before is { } waits && _time.GetElapsedTime(waits.Since) > _options.LeftoverTimeout / 5;
        if (await ReplayConflict.EndAsync(connection, inVain, cancellationToken) is not { } conflict)
        {
            return null;
        }

        if (conflict.Ended > 0)
        {
            PostgresLog.ConflictsEnded(_logger, _options.NodeName, conflict.Ended, conflict.Replayed.ToString());
        }

        if (before is not { } stuck || stuck.Replayed != conflict.Replayed)
        {
            return (conflict.Replayed, _time.GetTimestamp());
        }

        return _time.GetElapsedTime(stuck.Since) < _options.LeftoverTimeout ? stuck : throw Unavailable(string.Create(
            CultureInfo.InvariantCulture,
            $"cannot be promoted: its replay has waited at {stuck.Replayed} for {_options.LeftoverTimeout.TotalSeconds:0.###} s for sessions that do not end"));
    }

    public async Task FollowAsync(UpstreamAddress upstream, CancellationToken cancellationToken)
    {
        var wasRunning = FindPostmaster() is not null;
        var before = (await ReadAutoConfAsync(cancellationToken)).Get("primary_conninfo");
        await PrepareStandbyAsync(upstream, cancellationToken);
        if (!wasRunning)
        {
            await SuspendRestoreForStartAsync(cancellationToken);
        }

        await StartAsync(cancellationToken);
        if (!wasRunning)
        {
            return;
        }

        var conf = await ReadAutoConfAsync(cancellationToken);
        var settings = UpstreamSettings.Where(name => conf.Get(name) is not null).ToDictionary(name => name, name => conf.Get(name)!);
        await EnforceAsync(settings, IsStrandedAsync, cancellationToken);
        try
        {
            await LeaveArchiveAsync(onlyIfHanging: before == conf.Get("primary_conninfo"), cancellationToken);
        }
        catch (Exception e) when (e is NpgsqlException or TimeoutException)
        {
            throw Unavailable($"stopped answering while it was pointed to {upstream.Name}", e);
        }

        // A standby that streams may be confirming commits.
        async Task<bool> IsStrandedAsync() => await AskIfRunningAsync(
            "SELECT count(*) FROM pg_stat_wal_receiver WHERE status = 'streaming'", cancellationToken) == "0";
    }

    /// <summary><see cref="FollowAsync"/> without the start of a server that does not run.</summary>
    /// <param name="upstream">Where it is to stream from.</param>
    public async Task PrepareStandbyAsync(UpstreamAddress upstream, CancellationToken cancellationToken)
    {
        var inForce = await ConnectionInForceAsync(cancellationToken);
        await _gate.WaitAsync(cancellationToken);
        try
        {
            var running = FindPostmaster();

            // The file stays as long as the server is a standby and goes with its promotion.
            if (running is { } primary && !IsStandbyOnDisk())
            {
                throw Unavailable(string.Create(
                    CultureInfo.InvariantCulture, $"runs as a primary (postmaster {primary.Pid}), so it cannot replicate from {upstream.Name}: stop it first"));
            }

            var changed = EditAutoConf_NeedsGate(conf => SetUpstream(conf, upstream, inForce));
            DurableFile.Delete(InData(DetachedConnectionFile));
            if (running is { } standby)
            {
                if (changed)
                {
                    standby.Signal(UnixSignal.Hangup);
                }
            }
            else if (!IsStandbyOnDisk())
            {
                RememberSlots();
                DurableFile.Write(InData(StandbySignal), "", PrivateFile, Owner);
                changed = true;
            }

            if (changed)
            {
                PostgresLog.Follows(_logger, _options.NodeName, upstream.Name, upstream.Host, upstream.Port);
            }
        }
        finally
        {
            _gate.Release();
        }
    }

    public async Task<Lsn> WaitForReplayAsync(Lsn lsn, CancellationToken cancellationToken)
    {
        try
        {
            await using (var connection = await _sql.OpenAsync(cancellationToken))
            {
                while (true)
                {
                    var text = await PostgresConnection.ScalarAsync(
                        connection, "SELECT pg_last_wal_replay_lsn()::text", cancellationToken);
                    if (!Lsn.TryParse(text, out var replayed))
                    {
                        throw Unavailable("replays nothing: it is not a standby");
                    }

                    // A record that begins at lsn has been replayed when the position is behind that point, not at it.
                    if (replayed > lsn)
                    {
                        return replayed;
                    }

                    await PollDelayAsync(cancellationToken);
                }
            }
        }
        catch (Exception e) when (e is NpgsqlException or TimeoutException)
        {
            throw Unavailable($"did not answer while waiting for the replay of {lsn}", e);
        }
    }

    /// <summary>
    /// primary_conninfo that leads to <paramref name="upstream"/>, keeping whatever else an operator put there (sslmode and the like).
    /// </summary>
    internal string BuildConnectionInfo(string? existing, UpstreamAddress upstream)
    {
        var old = ConnectionInfo.TryParse(existing ?? "") ?? ConnectionInfo.Empty;
        var wanted = _options.Proof.AddTo(old, PostgresBinaries.ReadMajor(_options.DataDirectory))
            .With("application_name", _options.NodeName)
            .With("host", upstream.Host)
            .With("hostaddr", "") // it would win over host
            .With("port", upstream.Port.ToString(CultureInfo.InvariantCulture))
            .WithUser(_options.ReplicationUser.Length > 0 ? _options.ReplicationUser : _options.User);
        if (_options.PassFile.Length > 0)
        {
            wanted = wanted.With("passfile", _options.PassFile);
        }

        // The same in other words stays as it is written: PostgreSQL compares the text and would restart the WAL receiver.
        return existing is not null && wanted.SameAs(old) ? existing : wanted.ToString();
    }

    private bool EditAutoConf_NeedsGate(Func<PostgresAutoConf, bool> edit) => EditAutoConf(InData(PostgresAutoConf.FileName), edit);

    /// <summary>Edits such a file; on disk when this returns, unless <paramref name="sync"/> is false: then only its readers see the change.</summary>
    private bool EditAutoConf(string path, Func<PostgresAutoConf, bool> edit, bool sync = true)
    {
        var known = DurableFile.ReadOrEmpty(path, Owner);
        for (var (text, changed) = (known, false); ; changed = true)
        {
            var conf = PostgresAutoConf.Parse(text);
            try
            {
                if (!edit(conf) && !changed)
                {
                    return false;
                }
            }
            catch (ArgumentException e)
            {
                throw new PgClusterException(Reason.InvalidArgument, e.Message, e) { Target = _options.NodeName };
            }

            var content = conf.ToString();
            text = DurableFile.Exchange(path, content, PrivateFile, Owner, flush: sync);
            if (text == known)
            {
                if (sync)
                {
                    DurableFile.SyncParent(path);
                }

                return true;
            }

            // An ALTER SYSTEM of the running server came between: what it has set must not be lost, so the edit is made once more, on what it wrote.
            known = content;
        }
    }
}
