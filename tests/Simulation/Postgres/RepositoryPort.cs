using PgCluster.Engine.Features.Backups;

namespace PgCluster.Tests.Simulation.Postgres;

internal sealed class RepositoryPort(ServerAccess access, Repository repository) : IBackupRepository, INodeWal
{
    public Task<string?> ConfigureServerAsync(bool hasOtherOwner, CancellationToken cancellationToken) => Task.FromResult<string?>(null);

    public Task AnnotateAsync(string label, StanzaOwner owner, ClusterManifest? manifest, CancellationToken cancellationToken) =>
        Task.CompletedTask;

    public async Task<BackupCatalog> ReadAsync(CatalogDepth depth, CancellationToken cancellationToken)
    {
        await access.Moment();
        return repository.Catalog;
    }

    public TimelineHistory ReadLocalHistory(int timeline) => access.Server.Files.Wal.History;

    public Task CreateStanzaAsync(bool isUpgrade, CancellationToken cancellationToken) => throw new NotSupportedException();

    public Task BackUpAsync(BackupType type, string? requestId, bool isExtra, Action<int> progress, CancellationToken cancellationToken) =>
        Task.Delay(access.Server.Takes(500, 3000), access.Caller.Clock, cancellationToken);

    // The simulated repository keeps every backup.
    public Task ExpireAsync(BackupCatalog catalog, int fullBackups, CancellationToken cancellationToken) => Task.CompletedTask;

    public async Task ArchiveCurrentWalAsync(CancellationToken cancellationToken) =>
        repository.Archive((await access.ConnectAsync(cancellationToken)).Server.Files.Wal);

    public Task<string?> FindNewTablespaceAsync(string label, CancellationToken cancellationToken) => Task.FromResult<string?>(null);

    public Task RemoveAsync(BackupCatalog catalog, ClusterBackup backup, CancellationToken cancellationToken) =>
        throw new NotSupportedException();

    // Simulated WAL has no files.
    public IReadOnlyList<WalSource> List() => [];

    public ReadOnlyMemory<byte> Read(string directory, string name, int offset) => throw new NotSupportedException();

    public void Collect(string name, byte[] content) => throw new NotSupportedException();

    public Task ArchiveAsync(string directory, string name, CancellationToken cancellationToken) => throw new NotSupportedException();
}
