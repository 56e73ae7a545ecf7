using PgCluster.Adapters.Postgres;
using PgCluster.Engine.Features.Backups;

namespace PgCluster.Adapters.Backups;

/// <summary>Reads landmarks in a temporary directory, which has two segments at a time.</summary>
internal sealed class TemporaryWalScan(
    ServerInstance server, PgBackRest engine, Func<string, CancellationToken, Task<byte[]?>> readUnarchived) : IWalScan
{
    private string? _home;

    public async Task<IReadOnlyList<WalLandmark>> ReadLandmarksAsync(WalSpan span, ulong segment, CancellationToken cancellationToken)
    {
        try
        {
            _home ??= Directory.CreateTempSubdirectory("pgcluster-wal-").FullName;
            var landmarks = new WalLandmarks(server, engine, new RestorePlaces(server)) { Home = _home, ReadUnarchived = readUnarchived };
            return await landmarks.ReadAsync(span, segment, cancellationToken);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new PgClusterException(Reason.RestoreFailed, $"could not search the WAL on {server.Options.NodeName}: {e.Message}", e);
        }
    }

    public void Dispose()
    {
        if (Directory.Exists(_home))
        {
            Directory.Delete(_home, recursive: true);
        }
    }
}
