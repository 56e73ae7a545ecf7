using System.Diagnostics;
using System.Globalization;

namespace PgCluster.Bench.Faults;

/// <summary>Faults of the WAL archive.</summary>
internal static class ArchiveFaults
{
    private static readonly TimeSpan ToArchive = TimeSpan.FromSeconds(90);

    public static IReadOnlyList<Fault> All { get; } =
    [
        new("slow-archive", "archive_command and restore_command hang, and the primary loses power with an archive backlog", CutAsync)
        {
            NeedsArchive = true, VerifyAsync = VerifyAsync, LongestGap = TimeSpan.FromSeconds(30),
        },
    ];

    private static async Task CutAsync(FaultScene scene)
    {
        var archive = scene.Cluster.Archive!;
        archive.Hang();
        try
        {
            for (var i = 0; i < 3; i++)
            {
                await SwitchAsync(scene, scene.Primary);
                await Task.Delay(300, scene.Token);
            }

            await scene.PrimaryHost.PowerOffAsync(scene.Token);
            scene.Done($"switched {scene.Primary} off, while the archive hangs");
            await scene.HoldAsync();
        }
        finally
        {
            archive.Continue();
        }

        scene.Done("the archive answers again");
        await scene.BootAsync(scene.Primary);
    }

    /// <summary>Every segment from the first archived one to the present one must reach the archive.</summary>
    private static async Task VerifyAsync(FaultScene scene, string primary)
    {
        var last = Number(await SwitchAsync(scene, primary));
        var began = Stopwatch.GetTimestamp();
        while (true)
        {
            var archived = scene.Cluster.Archive!.Segments.Select(Number).ToHashSet();
            var first = archived.Append(last).Min();
            var missing = Enumerable.Range(first, last - first + 1).Where(number => !archived.Contains(number)).ToList();
            if (missing.Count == 0)
            {
                return;
            }

            if (Stopwatch.GetElapsedTime(began) > ToArchive)
            {
                scene.Broke(
                    $"the archive lacks the segments "
                        + $"{string.Join(", ", missing.Select(n => n.ToString("X", CultureInfo.InvariantCulture)))}");
                return;
            }

            await Task.Delay(500, scene.Token);
        }
    }

    private static Task<string> SwitchAsync(FaultScene scene, string primary) =>
        scene.QueryAsync(primary, "select pg_walfile_name(pg_switch_wal())");

    // 256 segments of 16 MiB make one unit of the name's middle part.
    private static int Number(string segment) => (Convert.ToInt32(segment[8..16], 16) * 256) + Convert.ToInt32(segment[16..], 16);
}
