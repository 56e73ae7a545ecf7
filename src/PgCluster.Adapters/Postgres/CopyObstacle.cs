namespace PgCluster.Adapters.Postgres;

/// <summary>Why a node cannot be copied anew by its agent; null for nothing. Asked before anything is stopped.</summary>
internal static class CopyObstacle
{
    internal const string Unreadable =
        "the server cannot read lost+found in its data directory, at which pg_basebackup and pg_rewind fail: "
            + "give that directory to the server's user";

    /// <summary>What a node knows by itself, against a copy to it or from it.</summary>
    internal static string? OfNode(string dataDirectory)
    {
        var lost = Path.Combine(dataDirectory, CopyPlace.LostAndFound);
        return Directory.Exists(lost) && OsAccount.OwnerOf(lost) != OsAccount.OwnerOf(dataDirectory)
            ? Unreadable
            : Of(CopyPlace.Find(dataDirectory));
    }

    /// <summary>What stands against a copy to these places, of which the data directory is the first.</summary>
    internal static string? Of(IReadOnlyList<CopyPlace> places) => places
        .Select(place => MountPoints.FindMissing(place.Location) is { } missing
            ? $"the file system of '{missing}' is not mounted, and a copy would lie below it: mount it"
            : place.Link.Length == 0 ? OfData(place.Location)
            : OfLinked(place, places[0].Location))
        .FirstOrDefault(obstacle => obstacle is not null);

    private static string? OfData(string data) =>
        MountPoints.Within(data).FirstOrDefault(point => point is not ("" or CopyPlace.Wal)) is { } point
            ? $"'{point}' in its data directory is a mount point: mount it outside of '{data}'"
            : !Directory.Exists(data) && Directory.Exists(Path.GetDirectoryName(data)) && !new OutsideFiles(data).ParentIsWritable
                ? $"its data directory is missing, and the agent cannot create it: install -d -o postgres -g postgres -m 700 '{data}'"
            : null;

    private static string? OfLinked(CopyPlace place, string data)
    {
        var link = Path.Combine(data, place.Link);
        var what = $"the directory of {(place.IsTablespace ? "a tablespace" : "its WAL")}, '{place.Location}',";
        return place.Location != link && place.Location.StartsWith(data + "/", StringComparison.Ordinal)
            ? $"{what} lies inside the data directory: move it out, and let {place.Link} lead there"
            : !Directory.Exists(place.Location) ? $"{what} is missing: make it, for the server's user"
            : OsAccount.OwnerOf(place.Location) != ServersUser(data) ? $"{what} belongs to another user: give it to the server's"
            : !Path.Exists(link) && Directory.EnumerateDirectories(place.Location, "PG_*").Any()
                ? $"{what} has files of a server, and nothing shows that they are this node's: empty it if they are"
            : OtherUser(place, data) is { } other
                ? $"{what} is also that of the server in '{other}': let {place.Link} lead to an empty directory of this node's own"
            : null;
    }

    private static uint? ServersUser(string data) => !OsAccount.IsRoot ? OsAccount.CurrentUserId
        : new[] { data, Path.GetDirectoryName(data) }.FirstOrDefault(Directory.Exists) is { } directory ? OsAccount.OwnerOf(directory)
        : null;

    /// <summary>A standby on its primary's host replays CREATE TABLESPACE into the primary's own directory.</summary>
    private static string? OtherUser(CopyPlace place, string data) =>
        DataDirectoryProcesses.InUse()
            .FirstOrDefault(other => Posix.IsSameFile(Path.Combine(other, place.Link), place.Location) && !Posix.IsSameFile(other, data));
}
