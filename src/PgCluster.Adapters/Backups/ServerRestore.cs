using System.Globalization;
using System.Text.RegularExpressions;
using PgCluster.Adapters.Postgres;
using PgCluster.Adapters.Process;
using PgCluster.Engine.Ports;
using PgCluster.Engine.Rules;
using PgCluster.Engine.State;

namespace PgCluster.Adapters.Backups;

/// <summary>Restores into DATADIR.pgcluster-restore, from where renames can put the copy in place.</summary>
internal sealed partial class ServerRestore(ServerInstance server, ServerSettings settings, PgBackRest engine) : IServerRestore
{
    private const string ReplacedPrefix = "before-restore-";

    private readonly RestorePlaces _places = new(server);

    public async Task<IRestoredCopy> RecoverAsync(
        RecoveryOrder order, BackupChoice choice, Action<string> progress, CancellationToken cancellationToken)
    {
        var access = order.Purpose is RecoveryPurposes.Restore or RecoveryPurposes.ScriptedTest
            ? await SideServerAccess.ReadAsync(server, settings, cancellationToken)
            : null;
        if (order.Purpose == RecoveryPurposes.Restore)
        {
            access =
                access! with { Settings = new Dictionary<string, string>(access.Settings) { ["default_transaction_read_only"] = "on" } };
        }

        using var ports = new LoopbackPorts();
        var copy = await RestoreAsync(
            choice.Backup, access, access is null ? server.Options.Port : ports.Take(), progress, cancellationToken);
        try
        {
            progress("replaying WAL");
            var target = new RecoveryTarget(choice.Range.Timeline) { Time = order.Time, Lsn = order.Lsn, Name = order.RestorePoint };
            await copy.RecoverAsync(
                target is { Time: null, Lsn: null, Name: null }
                    ? target with { Lsn = await FindLastRecordAsync(choice.Range.LastSegment, cancellationToken), Inclusive = true }
                    : target,
                choice.Backup.Label, cancellationToken);
            return copy;
        }
        catch
        {
            await copy.DisposeAsync();
            throw;
        }
    }

    public Task<IReadOnlyList<LostWrite>> FindLostWritesAsync(
        Func<Lsn, ClusterBackup> backupBefore, Action<string> progress, CancellationToken cancellationToken)
    {
        progress("reading the discarded WAL");
        return new LostWriteFinder(server).FindAsync(
            async (fork, token) =>
            {
                var copy = await RestoreAsync(backupBefore(fork.Lsn!.Value), null, server.Options.Port, progress, token);
                progress("comparing the changed rows");
                return copy.Recovery;
            },
            cancellationToken);
    }

    public IRestoredCopy? Adopt(SideServerRecord record) =>
        Directory.Exists(record.Home) && DataDirectoryProcesses.FindPostmaster(_places.Data.Copy) is not null
            ? new RestoredCopy(server, engine, _places, record)
            : null;

    public async Task RemoveCopyAsync(CancellationToken cancellationToken)
    {
        await engine.KillLeftoversAsync(_places.Data.Work, cancellationToken);
        await RecoveryServer.EndAsync(_places.Data.Copy, server.Time);
        _places.Remove();
    }

    public async Task InstallAsync(string restoreId, CancellationToken cancellationToken)
    {
        using var gate = await server.EnterGateAsync(cancellationToken);
        try
        {
            await DataDirectoryProcesses.KillAllAsync(server.Options.DataDirectory, server.Time, cancellationToken);
            new BackupSwap(_places.Data, server.Owner).TakeBack();
            if (_places.PreparedFor != restoreId)
            {
                throw server.Unavailable(
                    $"cannot be replaced: the restored copy in {_places.Data.Work} is gone; run Restore-PgCluster again");
            }

            // The copy has the configuration of the server that was backed up.
            var (places, own) = (_places.Read(), BaseBackup.OwnFiles(_places.Data));
            server.RememberConfigFile();
            NodeFiles.Copy(_places.Data.Location, NodeFiles.Find(_places.Data.Location), own, server.Owner);
            NodeFiles.Restore(own, _places.Data.Copy, server.Owner);
            settings.Edit_NeedsGate(StandbySettings.ClearRecoveryTargets, _places.Data.Copy);
            var replacement = new DataReplacement(places, server.Owner);
            replacement.LinkCopy();
            replacement.Swap(ReplacedPrefix + restoreId);
            server.Rewinding().Remove();
            _places.Remove();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw server.Unavailable("could not move the restored copy into place", e);
        }
    }

    public bool? HasReplaced()
    {
        try
        {
            return FindReplaced().Any();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or PgClusterException)
        {
            return null;
        }
    }

    public IReadOnlyList<string> RemoveReplaced()
    {
        var found = FindReplaced().ToList();
        foreach (var directory in found)
        {
            if (DataDirectoryProcesses.FindPostmaster(directory) is not null)
            {
                throw new PgClusterException(Reason.PreflightFailed, $"a server is running in {directory}") { Remedy = "stop it first" };
            }
        }

        found.ForEach(_places.Delete);
        return found;
    }

    private IEnumerable<string> FindReplaced() =>
        BackupLocation.Find(server.Options.DataDirectory).Select(place => place.Named(ReplacedPrefix))
            .SelectMany(prefix => Directory.GetDirectories(Path.GetDirectoryName(prefix)!)
                .Where(path => path.StartsWith(prefix, StringComparison.Ordinal)));

    private async Task<RestoredCopy> RestoreAsync(
        ClusterBackup backup, SideServerAccess? access, int port, Action<string> progress, CancellationToken cancellationToken)
    {
        await RemoveCopyAsync(cancellationToken);
        progress($"restoring backup {backup.Label}");
        try
        {
            var places = _places.Create(backup.Label, await CatalogReader.ReadTablespacesAsync(engine, backup.Label, cancellationToken));
            await new BackupFiles(server, engine).RestoreAsync(
                backup, places, isDelta: false,
                percent => progress(string.Create(CultureInfo.InvariantCulture, $"restoring backup {backup.Label}, {percent}%")),
                cancellationToken);
            return new RestoredCopy(server, engine, _places, access, port);
        }
        catch
        {
            await RemoveCopyAsync(CancellationToken.None);
            throw;
        }
    }

    /// <summary>A recovery without a target would take an unreachable repository for the end of the WAL.</summary>
    private async Task<Lsn> FindLastRecordAsync(string segment, CancellationToken cancellationToken)
    {
        var (file, last) = (Path.Combine(_places.Data.Work, segment), default(Lsn?));
        await engine.QueryAsync(["--pg1-path=" + _places.Data.Copy, "--no-archive-async", "archive-get", segment, file], cancellationToken);

        // pg_waldump fails at a record that continues in the next segment.
        var command = new ProgramCommand(Path.Combine(server.FindBinDirectory(), "pg_waldump"), [file])
        {
            Account = server.Owner,
            WorkingDirectory = "/",
            TakeOutputLine = line =>
            {
                last = RecordPosition().Match(line) is { Success: true } match ? Lsn.Parse(match.Groups[1].Value) : last;
                return true;
            },
        };
        var result = await ProgramRunner.RunAsync(command, Timeout.InfiniteTimeSpan, server.Time, cancellationToken);
        return last ?? throw new PgClusterException(
            Reason.RestoreFailed, $"the last archived WAL segment {segment} has no complete record: {result.Error.Trim()}");
    }

    [GeneratedRegex("^rmgr: .*?, lsn: ([0-9A-F]+/[0-9A-F]+),")]
    private static partial Regex RecordPosition();
}
