using Npgsql;

namespace PgCluster.Bench.Faults;

/// <summary>Faults that consist of two failures, one shortly after the other.</summary>
internal static class SequenceFaults
{
    // Long enough for the leader to take its standbys off the synchronous list, where its mode allows that.
    private static readonly TimeSpan Alone = TimeSpan.FromSeconds(12);

    public static IReadOnlyList<Fault> All { get; } =
    [
        new("staggered-off", "power cut of the standbys, then of the primary; the standbys return first", StaggerAsync)
        {
            NeedsOwnEtcd = true, StopsWrites = true, LongestGap = TimeSpan.FromSeconds(60),
        },
        new("winner-lost", "crash of the primary, and power cut of its successor right after the promotion", LoseWinnerAsync)
        {
            LongestGap = TimeSpan.FromSeconds(40),
        },
        new("target-lost", "planned failover, and power cut of the target right after the promotion", LoseTargetAsync)
        {
            LongestGap = TimeSpan.FromSeconds(40),
        },
    ];

    private static async Task StaggerAsync(FaultScene scene)
    {
        string[] standbys = [.. scene.StandbyHosts.Select(host => host.Name)];
        await Task.WhenAll(scene.StandbyHosts.Select(host => host.PowerOffAsync(scene.Token)));
        scene.Done("switched the standbys off");
        await Task.Delay(Alone, scene.Token);
        await scene.PrimaryHost.PowerOffAsync(scene.Token);
        scene.Done($"switched {scene.Primary} off");
        await scene.BootAsync(standbys);
        await scene.HoldAsync();
        await scene.BootAsync(scene.Primary);
    }

    private static async Task LoseWinnerAsync(FaultScene scene)
    {
        scene.Cluster.Postmaster(scene.Primary).Signal(UnixSignal.Kill);
        scene.Done($"killed the postmaster of {scene.Primary}");
        await LosePromotedAsync(scene);
    }

    private static async Task LoseTargetAsync(FaultScene scene)
    {
        var failover = scene.FailOverAsync();
        await LosePromotedAsync(scene);

        // The operation has lost its target, so any outcome is correct. The invariants judge the cluster.
        await failover.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private static async Task LosePromotedAsync(FaultScene scene)
    {
        var promoted = await UntilPromotedAsync(scene).WaitAsync(TimeSpan.FromSeconds(60), scene.Token);
        await scene.AnyMomentAsync(0.5);
        await scene.Cluster.Host(promoted).PowerOffAsync(scene.Token);
        scene.Done($"switched {promoted} off after its promotion");
        await scene.HoldAsync();
        await scene.BootAsync(promoted);
    }

    private static async Task<string> UntilPromotedAsync(FaultScene scene)
    {
        while (scene.PrimaryHost.IsOn)
        {
            foreach (var host in scene.StandbyHosts)
            {
                try
                {
                    if (await scene.QueryAsync(host.Name, "select pg_is_in_recovery()::text") == "false")
                    {
                        return host.Name;
                    }
                }
                catch (NpgsqlException)
                {
                    // It is asked again.
                }
            }

            await Task.Delay(50, scene.Token);
        }

        throw new InvalidOperationException("no standby was promoted");
    }
}
