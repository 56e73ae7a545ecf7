using PgCluster.Engine.Ports;
using PgCluster.Engine.Rules;
using PgCluster.Engine.State;

namespace PgCluster.Tests.Simulation.Postgres;

internal sealed class RestorePort(ServerAccess access, Repository repository) : IServerRestore
{
    private Disk Disk => access.Server.Disk;

    public async Task<IRestoredCopy> RecoverAsync(
        RecoveryOrder order, BackupChoice choice, Action<string> progress, CancellationToken cancellationToken)
    {
        await access.BeginAsync("recover a backup", cancellationToken);
        Disk.RestoredCopy = null;
        await Task.Delay(access.Server.Takes(200, 3000), access.Caller.Clock, cancellationToken);
        var archived = repository.WalOf(choice.Range.Timeline);
        return new Copy(access, repository, choice.Backup.Label, archived.UpTo(order.Lsn ?? archived.End));
    }

    public async Task RemoveCopyAsync(CancellationToken cancellationToken)
    {
        await Disk.WriteAsync(access.Caller);
        Disk.RestoredCopy = null;
    }

    public async Task InstallAsync(string restoreId, CancellationToken cancellationToken)
    {
        await access.BeginAsync("install the restored copy", cancellationToken);
        await Disk.WriteAsync(access.Caller);
        var wal = access.Server.Postmaster is not null ? throw access.Unavailable("is running")
            : Disk.RestoredCopy ?? throw access.Unavailable("has no restored copy");
        Disk.Files = DataFiles.Of(wal, access.Server.Files.Configuration with { Upstream = null }) with { KnownTimeline = wal.Timeline };
        Disk.RestoredCopy = null;
    }

    public Task<IReadOnlyList<LostWrite>> FindLostWritesAsync(
        Func<Lsn, ClusterBackup> backupBefore, Action<string> progress, CancellationToken cancellationToken) =>
        throw new NotSupportedException();

    /// <summary>A simulated side server exists only in its agent.</summary>
    public IRestoredCopy? Adopt(SideServerRecord record) => null;

    public IReadOnlyList<string> RemoveReplaced() => [];

    public bool? HasReplaced() => false;

    private sealed class Copy(ServerAccess access, Repository repository, string label, WalRecord wal) : IRestoredCopy
    {
        private WalRecord _wal = wal;
        private bool _isKept;

        public RestoredServer Server => new(access.Server.Name, access.Server.Name, 5433, label, $"{_wal.End}");

        public Task CheckAsync(CancellationToken cancellationToken) => throw new NotSupportedException();

        public async Task PromoteAsync(int timeline, CancellationToken cancellationToken)
        {
            await access.Server.Disk.WriteAsync(access.Caller);
            _wal = _wal.Fork(timeline);
        }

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
