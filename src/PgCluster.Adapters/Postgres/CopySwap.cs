using PgCluster.Adapters.Process;

namespace PgCluster.Adapters.Postgres;

/// <summary>
/// The renames that put a copy in place, all or none. The first takes pg_control away and the last brings the new one, so no server starts on a mix of both. They are written down before,
/// so that the next agent can take back what one left half done.
/// </summary>
internal sealed class CopySwap(CopyPlace data, OsAccount? owner)
{
    internal bool IsCutShort => File.Exists(Journal) && !File.Exists(Path.Combine(data.Location, "global", "pg_control"));

    private string Journal => Path.Combine(data.Work, "renames");

    internal void Run(IReadOnlyList<Rename> renames)
    {
        Announce(renames);
        try
        {
            foreach (var rename in renames)
            {
                rename.Run();
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            TakeBack();
            throw;
        }

        DurableFile.Delete(Journal);
    }

    internal void Announce(IEnumerable<Rename> renames) =>
        DurableFile.Write(Journal, string.Join('\0', renames.Select(rename => $"{rename.From}\0{rename.To}")), UnixFileMode.UserRead | UnixFileMode.UserWrite, owner);

    /// <summary>Puts the old files back where a swap was cut short. May be cut short itself.</summary>
    internal void TakeBack()
    {
        // The first release wrote nothing down, and had one rename to take back.
        var renames = IsCutShort ? DurableFile.ReadOrEmpty(Journal, owner).Split('\0').Chunk(2).Select(pair => new Rename(pair[0], pair[1])) : [new Rename(data.Location, data.Old)];
        foreach (var done in renames.Reverse().Where(rename => Path.Exists(rename.To) && !Path.Exists(rename.From)))
        {
            new Rename(done.To, done.From).Run();
        }

        DurableFile.Delete(Journal);
    }
}

/// <summary>A file, link or directory gets another name on its file system.</summary>
internal sealed record Rename(string From, string To)
{
    /// <summary>On disk when this returns.</summary>
    internal void Run()
    {
        Directory.Move(From, To);
        DurableFile.SyncParent(To);
        DurableFile.SyncParent(From);
    }
}
