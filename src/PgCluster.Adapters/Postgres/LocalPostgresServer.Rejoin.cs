using System.Globalization;
using System.Text.Json;
using Npgsql;
using PgCluster.Adapters.Process;
using PgCluster.Engine.Nodes;
using PgCluster.Engine.Rejoin;

namespace PgCluster.Adapters.Postgres;

/// <content>What a node needs to come back as a standby, and to be taken off its upstream.</content>
internal sealed partial class LocalPostgresServer
{
    /// <summary>primary_conninfo of a standby while it is detached.</summary>
    internal const string DetachedConnectionFile = "pgcluster.primary_conninfo";

    private static readonly TimeSpan StreamingPoll = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan BetweenLooksAtDisks = TimeSpan.FromSeconds(10);

    private (ProcessIdentity Postmaster, long At, string? Text) _copyObstacle;
    private volatile bool _hasConfigurationObstacle;

    public async Task<DetachedStandby> DetachFromUpstreamAsync(CancellationToken cancellationToken)
    {
        var began = _time.GetTimestamp();
        _ = FindPostmaster() ?? throw Unavailable("cannot be detached from its upstream: it does not run");
        try
        {
            var autoConf = InData(PostgresAutoConf.FileName);
            await WriteDetachmentAsync(autoConf, cancellationToken);

            // Meanwhile, but before anybody is told: after a power cut it must not come back as a standby of the old upstream.
            var synced = Task.Run(() => DurableFile.Sync(autoConf), CancellationToken.None);
            FindPostmaster()?.Signal(UnixSignal.Hangup);
            var detached = new Dictionary<string, string> { ["primary_conninfo"] = "" };
            await EnforceAsync(detached, mayRestart: () => Task.FromResult(true), cancellationToken);
            await using (var connection = await _sql.OpenAsync(cancellationToken))
            {
                var look = await StandbySnapshot.TakeAsync(connection, cancellationToken);
                var standby = await UpstreamDetachment.WaitAsync(connection, look, _time, cancellationToken)
                    ?? throw Unavailable("could not be detached from its upstream: it stopped being a standby");
                if (await FindEndOfWalAsync(connection, standby.Timeline, standby.ReplayedLsn, cancellationToken) is { } end)
                {
                    standby = standby with { ReceivedLsn = end };
                }

                await synced;
                PostgresLog.Detached(
                    _logger, _options.NodeName, standby.Timeline, standby.ReceivedLsn.ToString(), standby.ReplayedLsn.ToString(), ElapsedMs(began));
                return standby;
            }
        }
        catch (Exception e) when (e is NpgsqlException or TimeoutException or IOException)
        {
            throw Unavailable("could not be detached from its upstream", e);
        }
    }

    public async Task KillAsync(CancellationToken cancellationToken)
    {
        if (FindPostmaster() is not null)
        {
            // Not for the remains of one that died by itself: until its poolers are paused they are not to be refused.
            LetGoOfListeners();
        }

        await DataDirectoryProcesses.KillAllAsync(_options.DataDirectory, _time, cancellationToken);
        if (_child is { } child)
        {
            await child.Exit.WaitAsync(cancellationToken);
        }

        _sql.Forget();
    }

    public async Task<RejoinSituation> InspectAsync(UpstreamAddress upstream, CancellationToken cancellationToken)
    {
        // In this order: what streams on meanwhile is not taken for ahead of its upstream.
        var node = await InspectNodeAsync(cancellationToken);
        var link = await LinkAsync(upstream, cancellationToken);
        return await ReachAsync(upstream, async () =>
        {
            var from = await link.ReadAsync(cancellationToken);

            // Half a swap says nothing of where the node's files lie: the copy asks again when it has taken that back.
            node = Swap().IsCutShort ? node
                : node with { CopyObstacle = CopyObstacle.Of(CopyPlace.Find(_options.DataDirectory, await link.ReadTablespacesAsync(cancellationToken))) };
            if (node is { HasData: false, CopyObstacle: null } && await NeedsOwnConfigurationAsync(link, cancellationToken))
            {
                node = node with { CopyObstacle = await FindConfigurationObstacleAsync(cancellationToken) };
            }

            return new RejoinSituation(
                node.NextWal < from.OldestWal ? node with { NextWal = await FindNextWalAsync(node, cancellationToken) } : node, from);
        });
    }

    public async Task<long> GetCopySizeAsync(UpstreamAddress upstream, CancellationToken cancellationToken)
    {
        var link = await LinkAsync(upstream, cancellationToken);
        return await ReachAsync(upstream, () => link.ReadSizeAsync(cancellationToken));
    }

    public async Task<RejoinResult> RewindAsync(
        UpstreamAddress upstream, bool keepCopy, CancellationToken cancellationToken, Action<CopyProgress>? progress = null)
    {
        var began = _time.GetTimestamp();
        await _gate.WaitAsync(cancellationToken);
        try
        {
            await RefuseRunning_NeedsGateAsync("rewound", cancellationToken);
            var link = await LinkAsync(upstream, cancellationToken);

            // pg_rewind may need WAL from the archive.
            EditAutoConf_NeedsGate(ResumeRestore);
            RememberConfigFile();
            var rewind = new PgRewind(
                _options.DataDirectory, FindBinDirectory(), FindConfigFile(), Rewinding(), link, Tools(), Owner, _time);
            var changed = await ReachAsync(upstream, () => rewind.RunAsync(progress, cancellationToken));
            var inForce = await ConnectionInForceAsync(cancellationToken);
            EditAutoConf_NeedsGate(conf => SetUpstream(conf, upstream, inForce));
            DurableFile.Delete(InData(DetachedConnectionFile));
            DurableFile.Write(InData(StandbySignal), "", PrivateFile, Owner);
            var kept = rewind.Finish(keepCopy, Kept());
            PostgresLog.Rewound(_logger, _options.NodeName, upstream.Name, changed, kept ?? "", ElapsedMs(began));
            return new RejoinResult(changed, kept);
        }
        finally
        {
            _gate.Release();
        }
    }

    public async Task<RejoinResult> CloneAsync(
        UpstreamAddress upstream, bool keepOld, Func<CancellationToken, Task>? start, CancellationToken cancellationToken,
        Action<CopyProgress>? progress = null)
    {
        var began = _time.GetTimestamp();
        string? kept;
        await _gate.WaitAsync(cancellationToken);
        try
        {
            await RefuseRunning_NeedsGateAsync("cloned", cancellationToken);
            Swap().TakeBack();
            RememberConfigFile();
            var link = await LinkAsync(upstream, cancellationToken);
            var backup = new BaseBackup(_options.DataDirectory, Rewinding(), link, Tools(), Owner, _time);

            // A node that has no configuration of its own gets the upstream's, which says where the upstream listens.
            var hasOwn = (Directory.Exists(_options.DataDirectory) && NodeFiles.Find(_options.DataDirectory).Count > 0)
                || await ReachAsync(upstream, () => NeedsOwnConfigurationAsync(link, cancellationToken));
            var listens = hasOwn ? null : await ReachAsync(upstream, () => link.ReadListenAddressesAsync(cancellationToken));
            var inForce = await ConnectionInForceAsync(cancellationToken);
            var clone = await ReachAsync(upstream, () => backup.CopyAsync(progress, cancellationToken));
            EditAutoConf(
                Path.Combine(clone, PostgresAutoConf.FileName),
                conf => SetUpstream(conf, upstream, inForce) | (listens is not null && SetOwnAddress(conf, listens, upstream)));
            DurableFile.Delete(Path.Combine(clone, DetachedConnectionFile));
            DurableFile.Write(Path.Combine(clone, StandbySignal), "", PrivateFile, Owner);
            var wal = keepOld ? null : await KeepWalAsync(link, cancellationToken);
            kept = backup.Swap(keepOld) ?? wal;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw Unavailable("cannot put its new copy in place", e);
        }
        finally
        {
            _gate.Release();
        }

        await SuspendRestoreForStartAsync(cancellationToken);
        await (start ?? StartAsync)(cancellationToken);
        while (await ProbeAsync(cancellationToken) is { State: not NodeState.Running } status)
        {
            if (status.PostmasterPid == 0)
            {
                throw Unavailable($"ended before its new base backup streamed from {upstream.Name}. Its log is {_options.LogFile}");
            }

            await Task.Delay(StreamingPoll, _time, cancellationToken);
        }

        BaseBackup.RemoveLeftovers(CopyPlace.Find(_options.DataDirectory));
        PostgresLog.Cloned(_logger, _options.NodeName, upstream.Name, kept ?? "", ElapsedMs(began));
        return new RejoinResult(true, kept);
    }

    public async Task CleanUpAfterRejoinAsync(CancellationToken cancellationToken)
    {
        await _gate.WaitAsync(cancellationToken);
        try
        {
            if (FindPostmaster() is null)
            {
                throw Unavailable("does not run: what a clone left behind may still be needed");
            }

            await Tools().EndLeftoversAsync(cancellationToken);
            BaseBackup.RemoveLeftovers(CopyPlace.Find(_options.DataDirectory));
            New().RemoveLeftovers();
        }
        finally
        {
            _gate.Release();
        }
    }

    /// <summary>True when an empty data directory will not be started with a postgresql.conf that the base backup brings along.</summary>
    private async Task<bool> NeedsOwnConfigurationAsync(UpstreamLink link, CancellationToken cancellationToken) =>
        CopyPlace.OfData(_options.DataDirectory).IsEmpty
        && (_options.ConfigFile.Length > 0 || !await link.HasConfigInDataAsync(cancellationToken));

    /// <summary>Why a base backup would be of no use with this host's configuration files; null when it would run and be reachable.</summary>
    private async Task<string?> FindConfigurationObstacleAsync(CancellationToken cancellationToken)
    {
        const string Remedy = "copy the primary's configuration directory to this host";
        var file = FindConfigFile();
        var obstacle = _options.UpstreamElsewhere || Swap().IsCutShort ? null
            : file.Length == 0 ? $"a base backup brings no postgresql.conf, and this host has none for {_options.DataDirectory}: {Remedy}"
            : await Trial().FindObstacleOfNewAsync(cancellationToken) is { } why ? $"in {file}, {why}: correct it, or {Remedy}"
            : null;
        _hasConfigurationObstacle = obstacle is not null;
        return obstacle;
    }

    private async Task WriteDetachmentAsync(string autoConf, CancellationToken cancellationToken)
    {
        await using var connection = await _sql.OpenAsync(cancellationToken);
        var look = await StandbySnapshot.TakeAsync(connection, cancellationToken);
        if (look.StartupPid == 0)
        {
            throw Unavailable("cannot be detached from its upstream: it is no standby");
        }

        var restores = await PostgresConnection.ScalarAsync(connection, HasRestoreCommandSql, cancellationToken) == "True";
        await _gate.WaitAsync(cancellationToken);
        try
        {
            EditAutoConf(autoConf, conf => Detach(conf, look) | (restores && SuspendRestore(conf)), sync: false);
        }
        finally
        {
            _gate.Release();
        }
    }

    /// <summary>Where the WAL ends that a standby received before its start; null when it has received more since.</summary>
    private async Task<Lsn?> FindEndOfWalAsync(NpgsqlConnection connection, int timeline, Lsn replayed, CancellationToken cancellationToken)
    {
        if (await PostgresConnection.ScalarAsync(connection, $"SELECT ({UnreplayedWal.Sql})::text", cancellationToken) is not { } facts)
        {
            return null;
        }

        using var document = JsonDocument.Parse(facts);
        return _unreplayed.FindEnd(document.RootElement, timeline, replayed, cancellationToken);
    }

    /// <summary>Copies the WAL that a new base backup is about to replace, unless the upstream has all of it.</summary>
    private async Task<string?> KeepWalAsync(UpstreamLink link, CancellationToken cancellationToken)
    {
        if (PgRewind.DiscardedFiles(Rewinding()) is { } saved)
        {
            return Kept().Keep(saved, move: false);
        }

        if (!File.Exists(InData(Path.Combine("global", "pg_control"))))
        {
            return null;
        }

        var upstream = await ReachAsync(link.Upstream, () => link.ReadAsync(cancellationToken));
        try
        {
            var control = await ControlData.ReadAsync(_options.DataDirectory, FindBinDirectory(), Owner, _time, cancellationToken);
            return Kept().Keep(OwnWal.Read(_options.DataDirectory, control).FilesMissingFrom(upstream), move: false);
        }
        catch (Exception e) when (e is PgClusterException or IOException or UnauthorizedAccessException or FormatException)
        {
            // A damaged data directory is one of the reasons for a base backup.
            PostgresLog.WalNotKept(_logger, _options.NodeName, e.Message);
            return null;
        }
    }

    private KeptWal Kept() => new(_options, Owner, _time, _logger);

    /// <summary>Empties primary_conninfo, but keeps what stood there: only an operator knows its sslmode and the like.</summary>
    private bool Detach(PostgresAutoConf conf, StandbySnapshot look)
    {
        var text = conf.Get("primary_conninfo") ?? look.ConnectionInfo;
        if (text.Length > 0)
        {
            // Written first: after a crash in between, what stands in the configuration counts.
            DurableFile.Replace(InData(DetachedConnectionFile), text, PrivateFile, Owner, flush: true);
        }

        return conf.Set("primary_conninfo", "");
    }

    private bool SetUpstream(PostgresAutoConf conf, UpstreamAddress upstream, string? inForce = null) => StandbySettings.ClearRecoveryTargets(conf) | (_options.UpstreamElsewhere
        ? conf.Remove("primary_conninfo") | conf.Remove("recovery_target_timeline") | conf.Remove("primary_slot_name")
        : conf.Set("primary_conninfo", WithDatabase(BuildConnectionInfo(ExistingConnectionInfo(conf) ?? inForce, upstream)))
        | conf.Set("recovery_target_timeline", "latest")
        | (upstream.Slot is { } slot && (slot.Length > 0 || conf.Get("primary_slot_name") is not null) && conf.Set("primary_slot_name", slot)));

    private bool SetOwnAddress(PostgresAutoConf conf, string listens, UpstreamAddress upstream) =>
        conf.Set("port", _options.Port.ToString(CultureInfo.InvariantCulture))
        | (ListenAddresses.ForCopy(listens, upstream.Host, _options.Host) is { } addresses && conf.Set("listen_addresses", addresses));

    private string? ExistingConnectionInfo(PostgresAutoConf conf) =>
        conf.Get("primary_conninfo") is { Length: > 0 } text ? text
        : File.Exists(InData(DetachedConnectionFile)) ? File.ReadAllText(InData(DetachedConnectionFile))
        : null;

    private async Task<PostgresAutoConf> ReadAutoConfAsync(CancellationToken cancellationToken)
    {
        var path = InData(PostgresAutoConf.FileName);
        return PostgresAutoConf.Parse(File.Exists(path) ? await File.ReadAllTextAsync(path, cancellationToken) : "");
    }

    /// <summary>primary_conninfo where an operator or Patroni wrote it elsewhere than ALTER SYSTEM does; null when it stands there, or nowhere.</summary>
    private async Task<string?> ConnectionInForceAsync(CancellationToken cancellationToken)
    {
        if (_options.UpstreamElsewhere || !File.Exists(InData("PG_VERSION"))
            || ExistingConnectionInfo(await ReadAutoConfAsync(cancellationToken)) is not null)
        {
            return null;
        }

        var text = await AskIfRunningAsync("SELECT setting FROM pg_settings WHERE name = 'primary_conninfo'", cancellationToken)
            ?? await ReadConfiguredAsync("primary_conninfo", cancellationToken);
        return text is "" ? null : text;
    }

    private async Task<RejoinNode> InspectNodeAsync(CancellationToken cancellationToken)
    {
        if (!File.Exists(Path.Combine(_options.DataDirectory, "global", "pg_control")))
        {
            return new RejoinNode { HasData = false };
        }

        var control = await ControlData.ReadAsync(_options.DataDirectory, FindBinDirectory(), Owner, _time, cancellationToken);
        var status = await ProbeAsync(cancellationToken);
        var node = new RejoinNode
        {
            SystemIdentifier = control.Control.SystemIdentifier.ToString(CultureInfo.InvariantCulture),
            Running = status.PostmasterPid != 0,

            // A former primary that another program has run in recovery may have WAL beyond its last checkpoint, like any standby.
            Role = status is { Deposed: true, PostmasterPid: 0 } && control.Control.State == ControlState.ShutDownInRecovery
                ? NodeRole.Standby
                : status.Role,
            CleanShutdown = control.Control.IsClean,
            Checkpoint = control.Control.CheckpointLsn,
            CanBeRewound = control.CanBeRewound,
            HalfRewound = Rewinding().Phase != RewindPhase.None,
        };
        if (status is { State: NodeState.Running or NodeState.NotStreaming, Timeline: > 0 })
        {
            return node with
            {
                History = OwnWal.ReadHistory(InData("pg_wal"), status.Timeline),
                WalEnd = status.Lsn,
                NextWal = status.State == NodeState.NotStreaming ? status.ReplayLsn : null,
            };
        }

        var wal = OwnWal.Read(_options.DataDirectory, control);
        return node with { History = wal.History, WalEnd = wal.End, NextWal = wal.End };
    }

    /// <summary>What takes a while to find out, and is asked for only where it decides: a server that runs may have more on disk than it has replayed, and an archive what its upstream has not.</summary>
    private async Task<Lsn?> FindNextWalAsync(RejoinNode node, CancellationToken cancellationToken) =>
        await Tools().HasRestoreCommandAsync(ConfigArguments, cancellationToken) ? null
            : !node.Running ? node.NextWal
            : OwnWal.Read(_options.DataDirectory, await ControlData.ReadAsync(_options.DataDirectory, FindBinDirectory(), Owner, _time, cancellationToken)).End;

    private async Task RefuseRunning_NeedsGateAsync(string what, CancellationToken cancellationToken)
    {
        if (FindPostmaster() is { } postmaster)
        {
            throw Unavailable(string.Create(
                CultureInfo.InvariantCulture, $"runs (postmaster {postmaster.Pid}), so it cannot be {what}: stop it first"));
        }

        await ClearLeftoversAsync(cancellationToken);
        _child = null;
        _sql.Forget();
    }

    private async Task<UpstreamLink> LinkAsync(UpstreamAddress upstream, CancellationToken cancellationToken)
    {
        // A rewind that was cut short may have left another node's configuration in the data directory, a swap none at all.
        var work = Rewinding();
        var own = work.Phase != RewindPhase.None ? work.OwnFiles : Swap().IsCutShort ? BaseBackup.OwnFiles(CopyPlace.OfData(_options.DataDirectory)) : _options.DataDirectory;
        var path = Path.Combine(own, PostgresAutoConf.FileName);
        var conf = PostgresAutoConf.Parse(File.Exists(path) ? await File.ReadAllTextAsync(path, cancellationToken) : "");
        var existing = ExistingConnectionInfo(conf)
            ?? (own == _options.DataDirectory ? await ConnectionInForceAsync(cancellationToken) : null);
        return new UpstreamLink(_options, upstream, BuildConnectionInfo(existing, upstream));
    }

    /// <summary>For every probe, which has to be cheap and must not fail by it.</summary>
    private string? KnownCopyObstacle(ProcessIdentity postmaster)
    {
        if (_copyObstacle.Postmaster != postmaster || _time.GetElapsedTime(_copyObstacle.At) > BetweenLooksAtDisks)
        {
            (_copyObstacle.Postmaster, _copyObstacle.At) = (postmaster, _time.GetTimestamp());
            try
            {
                _copyObstacle.Text = CopyObstacle.OfNode(_options.DataDirectory);
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                _copyObstacle.Text = e.Message;
            }
        }

        return _copyObstacle.Text;
    }

    private RewindWork Rewinding() => new(_options.DataDirectory, _options.HomeDirectory);

    private CopySwap Swap() => new(CopyPlace.OfData(_options.DataDirectory), Owner);

    private RejoinTools Tools() => new(_options.NodeName, _options.DataDirectory, FindBinDirectory(), Owner, _time);

    private async Task<T> ReachAsync<T>(UpstreamAddress upstream, Func<Task<T>> call)
    {
        try
        {
            return await call();
        }
        catch (Exception e) when (e is NpgsqlException or TimeoutException)
        {
            throw Unavailable($"gets no answer from {upstream.Name}", e);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw Unavailable($"cannot be brought back behind {upstream.Name}", e);
        }
    }
}
