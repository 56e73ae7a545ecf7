using System.Globalization;

namespace PgCluster.Adapters.Process;

/// <summary>System V shared memory segments.</summary>
internal static class SharedMemory
{
    /// <summary>Removes a segment if <paramref name="creatorPid"/> created it and no process is attached. True if it was removed.</summary>
    public static bool RemoveAbandoned(int id, int creatorPid) => Find(id, creatorPid) is { Attached: 0 } && Posix.RemoveSharedMemory(id);

    /// <summary>The key of a segment that the given process created; null if there is none, or no process is attached to it.</summary>
    public static uint? KeyInUse(int id, int creatorPid) => Find(id, creatorPid) is { Attached: > 0 } segment ? segment.Key : null;

    private static Segment? Find(int id, int creatorPid)
    {
        const string Table = "/proc/sysvipc/shm";
        var rows = (File.Exists(Table) ? File.ReadAllLines(Table) : [])
            .Select(line => line.Split(' ', StringSplitOptions.RemoveEmptyEntries)).ToList();
        return rows.Skip(1).Where(row => Value(row, "shmid") == id && Value(row, "cpid") == creatorPid)
            .Select(row => new Segment(unchecked((uint)Value(row, "key")), Value(row, "nattch"))).FirstOrDefault();

        long Value(string[] row, string column) => long.Parse(row[Array.IndexOf(rows[0], column)], CultureInfo.InvariantCulture);
    }

    private sealed record Segment(uint Key, long Attached);
}
