using PgCluster.Adapters.Backups;
using PgCluster.Adapters.Postgres;
using PgCluster.Adapters.Process;

namespace PgCluster.Adapters.Archive;

/// <summary>Tells whether the archive has all records of a segment that a primary no longer has.</summary>
/// <remarks>
/// The size and the header of a file do not prove that. A restore_command may return the padded .partial file of pg_receivewal, or the
/// segment of a server that diverged under the same timeline number. The check therefore follows the records into the next segment.
/// Records are linked only by position, so a diverged segment still passes if its last record begins where the real one does.
/// </remarks>
internal sealed class ArchivedSegmentCheck(ServerInstance server, string restoreCommand) : IDisposable
{
    private readonly RestoreProgram _program = new(server, restoreCommand, ArchivedCopy.CommandTimeout);
    private readonly string _scratch = Directory.CreateTempSubdirectory("pgcluster-segments-").FullName;

    private string Wal => server.InData("pg_wal");

    /// <summary>False also when the command fails or times out, and when a record extends beyond a neighboring segment.</summary>
    public async Task<bool> IsCompleteAsync(string segment, CancellationToken cancellationToken)
    {
        try
        {
            server.Owner?.Own(_scratch);
            var control = await server.ReadControlAsync(cancellationToken);
            if (await RestoreAsync(segment, cancellationToken) is not { } header || header.SystemIdentifier != control.SystemIdentifier)
            {
                return false;
            }

            // Records can cross both ends of the segment. The reader fails if it needs a neighbor that is missing.
            var history = ReadHistory(control);
            foreach (var number in new[] { header.Number - 1, header.Number + 1 })
            {
                var neighbor = history.SegmentName(number, (ulong)header.SegmentBytes);
                if (!TryLinkOwn(neighbor))
                {
                    await RestoreAsync(neighbor, cancellationToken);
                }
            }

            return HasAllRecords(header, history, cancellationToken);
        }
        catch (Exception e) when (e is PgClusterException or IOException or UnauthorizedAccessException or FormatException)
        {
            return false;
        }
    }

    public void Dispose()
    {
        _program.Dispose();
        using var rights = FileSystemIdentity.At(Path.Combine(_scratch, "segment"), server.Owner);
        Directory.Delete(_scratch, recursive: true);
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
        var own = Path.GetFullPath(Path.Combine(Wal, segment));
        if (!File.Exists(own))
        {
            return false;
        }

        File.CreateSymbolicLink(Path.Combine(_scratch, segment), own);
        return true;
    }

    private TimelineHistory ReadHistory(ControlFile control)
    {
        using var rights = FileSystemIdentity.Of(server.Owner);
        return LocalWal.ReadHistory(Wal, LocalWal.NewestTimeline(server.Options.DataDirectory, control.Timeline));
    }

    private bool HasAllRecords(SegmentHeader header, TimelineHistory history, CancellationToken cancellationToken)
    {
        using var rights = FileSystemIdentity.Of(server.Owner);
        using var reader = new WalReader(_scratch, history, header.SegmentBytes, header.PageBytes) { Cancellation = cancellationToken };
        if (reader.FindFirstRecord(header.Number) is not { } position || reader.Read(position) is not { } first)
        {
            return false;
        }

        var begin = header.Number * (ulong)header.SegmentBytes;
        var continuesRecord = first.Begin.Value > begin + SegmentHeader.HeaderBytes;
        return reader.FindEnd(continuesRecord ? first.Previous : first.Begin) > new Lsn(begin + (ulong)header.SegmentBytes);
    }
}
