using PgCluster.Adapters.Backups;
using PgCluster.Adapters.Postgres;
using PgCluster.Adapters.Process;

namespace PgCluster.Adapters.Archive;

/// <summary>Tells whether a recovery could replay an archived segment that a primary no longer has.</summary>
/// <remarks>
/// The size and the header of a file do not prove that. A restore_command may return the padded .partial file of pg_receivewal, or the
/// segment of a server that diverged under the same timeline number. The check therefore follows the records into the next segment.
/// </remarks>
internal sealed class ArchivedSegmentCheck(ServerInstance server, string restoreCommand) : IDisposable
{
    private readonly RestoreProgram _program = new(server, restoreCommand, ArchivedCopy.CommandTimeout);

    // Backups and rewinds skip names with this prefix.
    private readonly string _scratch = server.InData("pg_wal/pgsql_tmp.pgcluster-segments");

    private string Wal => server.InData("pg_wal");

    /// <summary>False also when the command fails or times out, and when one record extends beyond the next segment.</summary>
    public async Task<bool> IsReplayableAsync(string segment, CancellationToken cancellationToken)
    {
        try
        {
            DeleteScratch();
            PrivateDirectory.Create(_scratch, server.Owner);
            var control = await server.ReadControlAsync(cancellationToken);
            if (await RestoreAsync(segment, cancellationToken) is not { } header || header.SystemIdentifier != control.SystemIdentifier)
            {
                return false;
            }

            var history = ReadHistory(control);
            var next = history.SegmentName(header.Number + 1, (ulong)header.SegmentBytes);
            if (!TryLinkOwn(next) && await RestoreAsync(next, cancellationToken) is null)
            {
                return false;
            }

            return LeadsIntoNext(header, history, cancellationToken);
        }
        catch (Exception e) when (e is PgClusterException or IOException or UnauthorizedAccessException or FormatException)
        {
            return false;
        }
    }

    public void Dispose()
    {
        _program.Dispose();
        DeleteScratch();
    }

    /// <summary>Null if the archive lacks the segment, or returns another file.</summary>
    private async Task<SegmentHeader?> RestoreAsync(string segment, CancellationToken cancellationToken)
    {
        if (await _program.RunAsync(segment, cancellationToken) != 0)
        {
            return null;
        }

        using var rights = FileSystemIdentity.Of(server.Owner);
        var file = Path.Combine(_scratch, segment);
        File.Move(_program.RestoredFile, file);
        return SegmentHeader.Read(file);
    }

    private bool TryLinkOwn(string segment)
    {
        using var rights = FileSystemIdentity.Of(server.Owner);
        if (!File.Exists(Path.Combine(Wal, segment)))
        {
            return false;
        }

        File.CreateSymbolicLink(Path.Combine(_scratch, segment), Path.Combine("..", segment));
        return true;
    }

    private TimelineHistory ReadHistory(ControlFile control)
    {
        using var rights = FileSystemIdentity.Of(server.Owner);
        return LocalWal.ReadHistory(Wal, LocalWal.NewestTimeline(server.Options.DataDirectory, control.Timeline));
    }

    private bool LeadsIntoNext(SegmentHeader header, TimelineHistory history, CancellationToken cancellationToken)
    {
        using var rights = FileSystemIdentity.Of(server.Owner);
        using var reader = new WalReader(_scratch, history, header.SegmentBytes, header.PageBytes) { Cancellation = cancellationToken };
        var segmentEnd = new Lsn((header.Number + 1) * (ulong)header.SegmentBytes);
        return reader.FindFirstRecord(header.Number) is { } first && reader.FindEnd(first) > segmentEnd;
    }

    private void DeleteScratch()
    {
        using var rights = FileSystemIdentity.Of(server.Owner);
        if (Directory.Exists(_scratch))
        {
            Directory.Delete(_scratch, recursive: true);
        }
    }
}
