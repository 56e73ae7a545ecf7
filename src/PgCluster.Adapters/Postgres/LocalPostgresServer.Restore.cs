using System.Globalization;
using Npgsql;
using PgCluster.Adapters.Process;

namespace PgCluster.Adapters.Postgres;

/// <content>
/// Keeps restore_command off the failover path. The override is one more line in postgresql.auto.conf, recognized by its value: the user's
/// setting stays where it is, and any agent can remove the override.
/// </content>
internal sealed partial class LocalPostgresServer
{
    internal const string SuspendedRestoreCommand = "exit 1 # suspended by PgCluster during a failover or an operation";
    private const string RestoreCommand = "restore_command";

    // Up to version 13 the setting changes only with a restart.
    private const int ReloadsRestoreCommand = 14;
    private const string HasRestoreCommandSql =
        "SELECT current_setting('restore_command') <> '' AND current_setting('server_version_num')::int >= 140000";

    // What a restart is estimated to cost, and so how long a running command is waited for instead.
    private const double ReplayBytesPerSecond = 32 << 20;
    private static readonly TimeSpan RestartTime = TimeSpan.FromSeconds(1);

    // One call that takes this long keeps a standby from an upstream that has not changed.
    private static readonly TimeSpan HangingRestore = TimeSpan.FromSeconds(30);

    private long _restoreSuspendedAt;
    private int _roleChanges;

    public async Task<bool> SuspendRestoreCommandAsync(CancellationToken cancellationToken)
    {
        const string Sql = $"{HasRestoreCommandSql} AND (NOT pg_is_in_recovery() OR EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming'))";
        if (await AskIfRunningAsync(Sql, cancellationToken) != "True")
        {
            return false;
        }

        await EditAndReloadAsync(SuspendRestore, cancellationToken);
        return true;
    }

    public async Task ResumeRestoreCommandAsync(TimeSpan hold, CancellationToken cancellationToken)
    {
        if (IsDue() && (await ReadAutoConfAsync(cancellationToken)).Has(RestoreCommand, SuspendedRestoreCommand))
        {
            await EditAndReloadAsync(conf => IsDue() && ResumeRestore(conf), cancellationToken);
        }

        bool IsDue() => Volatile.Read(ref _roleChanges) == 0 && (_restoreSuspendedAt == 0 || _time.GetElapsedTime(_restoreSuspendedAt) >= hold);
    }

    private bool SuspendRestore(PostgresAutoConf conf)
    {
        _restoreSuspendedAt = _time.GetTimestamp();
        var changed = !_options.UpstreamElsewhere && conf.Override(RestoreCommand, SuspendedRestoreCommand);
        if (changed)
        {
            PostgresLog.RestoreCommand(_logger, _options.NodeName, "suspended");
        }

        return changed;
    }

    private bool ResumeRestore(PostgresAutoConf conf)
    {
        var changed = conf.RemoveOverride(RestoreCommand, SuspendedRestoreCommand);
        if (changed)
        {
            PostgresLog.RestoreCommand(_logger, _options.NodeName, "in force again");
        }

        return changed;
    }

    /// <summary>A standby asks the archive before it connects to its upstream.</summary>
    private async Task SuspendRestoreForStartAsync(CancellationToken cancellationToken)
    {
        if (!_options.UpstreamElsewhere && PostgresBinaries.ReadMajor(_options.DataDirectory) >= ReloadsRestoreCommand
            && await ReadConfiguredAsync(RestoreCommand, cancellationToken) is not null)
        {
            await EditAndReloadAsync(SuspendRestore, cancellationToken);
        }
    }

    /// <summary>
    /// Suspends restore_command on a running standby, and returns when its startup process no longer runs the user's command. PostgreSQL shuts
    /// down when that command is killed, so a command that takes longer than a restart is ended by a restart.
    /// </summary>
    /// <param name="onlyIfHanging">True to leave a standby alone that may be catching up from the archive.</param>
    private async Task LeaveArchiveAsync(bool onlyIfHanging, CancellationToken cancellationToken)
    {
        const string ReplaySql = "SELECT greatest(pg_last_wal_replay_lsn() - redo_lsn, 0)::bigint FROM pg_control_checkpoint()";
        if (await AskIfRunningAsync($"{HasRestoreCommandSql} AND pg_is_in_recovery()", cancellationToken) != "True")
        {
            return;
        }

        ProcessIdentity? command;
        await using (var connection = await _sql.OpenAsync(cancellationToken))
        {
            var standby = await StandbySnapshot.TakeAsync(connection, cancellationToken);
            if (onlyIfHanging && !ProcessTree.ChildrenOf(standby.StartupPid).Any(child => ProcessTree.AgeOf(child) > HangingRestore))
            {
                return;
            }

            await EditAndReloadAsync(SuspendRestore, cancellationToken);
            var replay = await PostgresConnection.ScalarAsync(connection, ReplaySql, cancellationToken);
            var patience = RestartTime + TimeSpan.FromSeconds(long.Parse(replay!, CultureInfo.InvariantCulture) / ReplayBytesPerSecond);
            command = await UpstreamDetachment.WaitForReloadAsync(connection, standby, patience, _time, cancellationToken);
        }

        if (command is { } running)
        {
            var tree = ProcessTree.From(running);
            if (await TryRestartStandbyAsync("restore_command does not return", cancellationToken))
            {
                foreach (var process in tree)
                {
                    process.Signal(UnixSignal.Kill);
                }
            }
        }
    }

    /// <summary>Until disposed, restore_command stays suspended and the archive position stays as it is.</summary>
    private RoleChange BeginRoleChange()
    {
        Interlocked.Increment(ref _roleChanges);
        return new RoleChange(this);
    }

    /// <summary>Null when the server is down or does not answer.</summary>
    private async Task<string?> AskIfRunningAsync(string sql, CancellationToken cancellationToken)
    {
        try
        {
            return FindPostmaster() is null ? null : await _sql.ScalarAsync(sql, _options.ConnectTimeout, cancellationToken);
        }
        catch (Exception e) when (e is NpgsqlException or TimeoutException)
        {
            return null;
        }
    }

    private readonly struct RoleChange(LocalPostgresServer server) : IDisposable
    {
        public void Dispose()
        {
            server._restoreSuspendedAt = server._time.GetTimestamp();
            Interlocked.Decrement(ref server._roleChanges);
        }
    }
}
