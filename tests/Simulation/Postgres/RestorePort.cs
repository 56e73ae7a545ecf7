using PgCluster.Engine.Access;
using PgCluster.Engine.Features.Backups;

namespace PgCluster.Tests.Simulation.Postgres;

internal sealed class RestorePort(ServerAccess access, Repository repository) : IServerRestore
{
    private static readonly DataSurvey NoObjects = new([], [], [], [], [], []);

    private Disk Disk => access.Server.Disk;

    public Task<IReadOnlyList<WalLandmark>> ReadLandmarksAsync(WalSpan span, ulong segment, CancellationToken cancellationToken) =>
        throw new NotSupportedException();

    public IWalScan OpenWalScan(Func<string, CancellationToken, Task<byte[]?>> readUnarchived) => throw new NotSupportedException();

    public Task<DataSurvey> SurveyDataAsync(CancellationToken cancellationToken) => Task.FromResult(NoObjects);

    public Task RequireVersionAsync(int major, bool asOwnServer, CancellationToken cancellationToken) => Task.CompletedTask;

    public Task<bool> RefusesDamagedPagesAsync(CancellationToken cancellationToken) => Task.FromResult(false);

    public Task ReserveAsync(ClusterBackup backup, bool isInPlace, CancellationToken cancellationToken) => Task.CompletedTask;

    public Task TakeOwnFilesAsync(CancellationToken cancellationToken) => throw new NotSupportedException();

    public Task CopySideServerAsync(
        string restoreId, UpstreamAddress node, RestoredServer source, Action<string> progress, CancellationToken cancellationToken) =>
        throw access.Unavailable("has no space for a copy");

    public Task PrepareReinitializationAsync(RestoreRecord restore, CancellationToken cancellationToken) => Task.CompletedTask;

    public async Task<IRestoredCopy> RecoverAsync(RecoveryPlan plan, Action<string> progress, CancellationToken cancellationToken)
    {
        await access.BeginAsync("recover a backup", cancellationToken);
        await Task.Delay(access.Server.Takes(200, 3000), access.Caller.Clock, cancellationToken);
        await Disk.WriteAsync(access.Caller);
        var wal = repository.WalOf(plan.Target.Timeline).UpTo(plan.Target.Lsn);
        return new Copy(access, repository, plan.Backup.Label, wal.Fork(plan.NewTimeline));
    }

    public async Task RemoveCopyAsync(CancellationToken cancellationToken)
    {
        await Disk.WriteAsync(access.Caller);
        Disk.RestoredCopy = null;
    }

    public async Task InstallAsync(RestoreRecord restore, CancellationToken cancellationToken)
    {
        await access.BeginAsync("install the restored copy", cancellationToken);
        await Disk.WriteAsync(access.Caller);
        var wal = access.Server.Postmaster is not null ? throw access.Unavailable("is running")
            : Disk.RestoredCopy ?? throw access.Unavailable("has no restored copy");
        Disk.Files = DataFiles.Of(wal, access.Server.Files.Configuration with { Upstream = null }) with { KnownTimeline = wal.Timeline };
        Disk.RestoredCopy = null;
    }

    public Task<IReadOnlyList<LostWrite>> FindLostWritesAsync(
        LossEvent loss, Func<Lsn, Task<ClusterBackup>> backupBefore, Action<string> progress, CancellationToken cancellationToken) =>
        throw new NotSupportedException();

    /// <summary>A simulated side server exists only in its agent.</summary>
    public IRestoredCopy? Adopt(SideServerRecord record) => null;

    public IReadOnlyList<string> RemoveReplaced() => [];

    public bool? HasReplaced() => false;

    private sealed class Copy(ServerAccess access, Repository repository, string label, WalRecord wal) : IRestoredCopy
    {
        private readonly WalRecord _wal = wal;
        private bool _isKept;

        public RestoredServer Server { get; set; } =
            new(access.Server.Name, access.Server.Name, 5433, label, $"{wal.End}") { Timeline = wal.Timeline };

        public Task CheckAsync(CancellationToken cancellationToken) => throw new NotSupportedException();

        public Task<ServingSurvey> TryServingAsync(CancellationToken cancellationToken) => Task.FromResult(UpkeepPorts.NoApplications);

        public Task<DataSurvey> ExamineAsync(CancellationToken cancellationToken) => Task.FromResult(NoObjects);

        public async Task<(int Timeline, string SystemIdentifier)> PrepareAsync(string restoreId, CancellationToken cancellationToken)
        {
            await access.BeginAsync("prepare the restored copy", cancellationToken);
            await access.Server.Disk.WriteAsync(access.Caller);
            access.Server.Disk.RestoredCopy = repository.LastRestored = _wal.AddCheckpoint();
            return (_wal.Timeline, DataFiles.SystemIdentifier);
        }

        public SideServerRecord Describe() => new(Server, "", []);

        public void Keep() => _isKept = true;

        public ValueTask DisposeAsync()
        {
            access.Server.Disk.RestoredCopy = _isKept ? access.Server.Disk.RestoredCopy : null;
            return default;
        }
    }
}
