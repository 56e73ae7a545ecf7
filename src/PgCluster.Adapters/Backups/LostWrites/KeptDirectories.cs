using PgCluster.Adapters.Postgres;
using PgCluster.Adapters.Process;

namespace PgCluster.Adapters.Backups;

/// <summary>Lists the directories in which rewinds and reinitializations have kept WAL.</summary>
internal sealed class KeptDirectories(LocalPostgresOptions options)
{
    private const string Diverged = "diverged-";
    private const string OldDataDirectory = "before-";

    internal IEnumerable<KeptDirectory> NewestFirst()
    {
        var outside = new OutsideFiles(options.DataDirectory, options.HomeDirectory);
        var data = new BackupLocation(RealPath.Of(options.DataDirectory), "");
        return
            from name in new[] { KeptWal.Prefix, Diverged, OldDataDirectory }
            from prefix in new[] { outside.PathOf(name), data.Named(name), (data with { Stays = false }).Named(name) }.Distinct()
            from path in Directory.GetDirectories(Path.GetDirectoryName(prefix)!)
            where path.StartsWith(prefix, StringComparison.Ordinal)
            let time = path[prefix.Length..].Replace("Z", "", StringComparison.Ordinal)
            let wal = name == OldDataDirectory ? Path.Combine(path, "pg_wal") : path
            where Directory.Exists(wal) && !(name + time).StartsWith(RestorePlaces.ReplacedPrefix, StringComparison.Ordinal)
            orderby time descending
            select new KeptDirectory(wal, IsLimited: name == KeptWal.Prefix);
    }
}

/// <param name="Path">The directory that contains the segments.</param>
/// <param name="IsLimited">True when rejoin.keep_wal_limit applied to it.</param>
internal sealed record KeptDirectory(string Path, bool IsLimited);
