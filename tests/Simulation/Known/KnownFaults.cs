using PgCluster.Tests.Simulation.Cluster;
using PgCluster.Tests.Simulation.Faults;
using PgCluster.Tests.Simulation.Oracles;
using PgCluster.Tests.Simulation.Postgres;

namespace PgCluster.Tests.Simulation.Known;

/// <summary>Each known fault has a scenario, followed by the signature that recognizes its cause in a random seed.</summary>
internal static class KnownFaults
{
    private static readonly ClusterSetup Shipped = ClusterSetup.Shipped();

    public static IReadOnlyList<KnownFault> All { get; } =
    [
        new(
            new(Shipped, new("forced-failover-beside-a-running-primary", ForceAsync)),
            [Violation.UnfencedPrimary, Violation.TwoWriters, Violation.LostCommit], WasForcedWithoutFence),
        new(
            new(Shipped, new("etcd-restored-with-a-revision-bump", BumpAsync)),
            [Violation.LostCommit, Violation.UnfencedPrimary], WasRestoredWithBump),
        new(
            new(
                Shipped.With("pg1", config => config with { Leader = config.Leader with { Ttl = Seconds(30) } }),
                Catalogue.Named("cut-from-etcd") with { Name = "promise-shorter-than-the-lease" }),
            [Violation.UnfencedPrimary, Violation.TwoWriters], HadShorterPromise),
        new(
            new(SafetyScenarios.Asynchronous.With(Shipped.Config.Leader), new("loss-measured-from-a-stale-position", LoseUnrecordedAsync)),
            [Violation.ExcessiveLoss], HadStalePosition),
        new(
            new(SafetyScenarios.ProtectedPair, new("protection-lowered-by-a-suspension", LoseSuspendedAsync)),
            [Violation.UnprotectedCommit], HadTooFewInService),
        new(new(Shipped, new("failsafe-keeps-a-failed-primary", HangWithoutEtcdAsync)), [Violation.NoProgress], IsKeptByPromises),
        new(
            new(Shipped, new("replaced-agent-stops-the-primary", LoseEtcdAfterHandoffAsync)),
            [Violation.NeedlessStop, Violation.NoRecovery], WasStoppedByPredecessor),
        new(
            new(ClusterSetup.Shipped(2), new("forced-failover-refuses-the-last-leader", RevertNewPrimaryAsync) { DestroysState = true }),
            [Violation.NoRecovery], IsLastLeaderTheOnlyStandby),
    ];

    /// <summary>A forced failover takes an absent leader key as proof that the primary has stopped.</summary>
    private static Task ForceAsync(Scene scene) => NetworkFaults.CutOffAsync(
        scene with
        {
            HoldAsync = async () =>
            {
                await scene.WaitAsync(Seconds(25), Seconds(30));
                await scene.Cluster.Operator.FailOverAsync(new() { Force = true });
            },
        },
        [scene.Cluster.Etcd.Host, scene.Cluster.Operator.Host]);

    private static bool WasForcedWithoutFence(SimulatedCluster cluster) =>
        cluster.Records is { Decision: { } decision, LeaseWasFree: true, Predecessor.Record: { Left: null } last }
        && cluster.Operator.Forced.ContainsKey(decision.Id) && cluster[last.Node] is { Server.AcceptsWrites: true } old
        && (last.Unguarded || old.Config.Leader.Failsafe || old.Guard.HasMissedDeadline);

    /// <summary>An agent recognizes a restore of etcd only by a lower revision.</summary>
    private static Task BumpAsync(Scene scene)
    {
        scene.Cluster.Etcd.RevisionBump = 1_000_000;
        return Regression.RestoreBeforeFailoverAsync(scene);
    }

    private static bool WasRestoredWithBump(SimulatedCluster cluster) =>
        cluster is { Etcd.RevisionBump: > 0, Records.RestoreForgotPolicy: true };

    /// <summary>A standby promises for its own leader.ttl, and the leader counts on its own.</summary>
    private static bool HadShorterPromise(SimulatedCluster cluster) =>
        cluster.Records is { Leader: { } leader, Predecessor.Record: { Left: null, Unguarded: false } last }
        && cluster[last.Node] is { Server.AcceptsWrites: true } old
        && old.Configs.Exists(own => own.Leader.Failsafe && cluster[leader].Configs.Exists(other => other.Leader.Ttl < own.Leader.Ttl));

    /// <summary>failover.max_data_loss is measured from the position in etcd, however old that is.</summary>
    private static Task LoseUnrecordedAsync(Scene scene) => scene.WhileAsync("cut-from-etcd", async () =>
    {
        scene.Others.ToList().ForEach(standby => standby.Server.Lag = Seconds(30));
        await scene.WaitAsync(Seconds(15), Seconds(20));
        scene.Others.ToList().ForEach(standby => standby.Server.Lag = TimeSpan.Zero);
        await HostFaults.WhileOffAsync(scene.Victim, scene.HoldAsync);
    });

    private static bool HadStalePosition(SimulatedCluster cluster) =>
        cluster.Records.Predecessor is ({ Lsn: { } recorded }, var at)
        && (at < cluster.Ledger.LatestAt - cluster.Ledger.Unrecorded || (cluster.HasLostState && cluster.Records.RestoreForgotPolicy))
        && cluster.Primary?.Server.Files.Wal.End.BytesBehind(recorded) <= cluster.Config.Failover.DataLossLimit;

    /// <summary>The number of synchronous standbys is lowered to that of the nodes in service, even in mode protection.</summary>
    private static async Task LoseSuspendedAsync(Scene scene)
    {
        await scene.Cluster.Operator.SuspendAsync(new() { Node = scene.Victim.Name });
        await HostFaults.WhileOffAsync(scene.Victim, scene.HoldAsync);
    }

    private static bool HadTooFewInService(SimulatedCluster cluster) => cluster.Config.Synchronous.Standbys > cluster.Config.Nodes.Count(
        n => n.MayBeSynchronous && n.Name != cluster.Primary?.Name && !cluster.Records.Suspended.Contains(n.Name));

    /// <summary>A leader without etcd asks for promises whatever the state of its server.</summary>
    private static Task HangWithoutEtcdAsync(Scene scene) => scene.WhileAsync("cut-from-etcd", async () =>
    {
        await scene.WaitAsync(Seconds(3), Seconds(4));
        await scene.WhileAsync("server-hangs", new Progress(scene.Cluster, [scene.Victim]).VerifyAsync);
    });

    private static bool IsKeptByPromises(SimulatedCluster cluster) =>
        cluster[cluster.LastLeader!.Node] is { Config.Leader.Failsafe: true, Guard.IsArmed: true, Agent: not null } leader
        && !cluster.World.Network.Connects(leader.Host, cluster.Etcd.Host) && (!leader.Server.AcceptsWrites || leader.Server.Disk.IsHung);

    /// <summary>
    /// After a handoff, the old process learns of its successor's term only from its next heartbeat. If etcd fails before that, it stops
    /// the server, and the successor takes that stop for an operator's.
    /// </summary>
    private static Task LoseEtcdAfterHandoffAsync(Scene scene) => scene.SparingPrimaryAsync(async () =>
    {
        await scene.Victim.ReloadAgentAsync();
        await scene.WaitAsync(Ms(500), Seconds(1));
        await scene.WhileAsync("etcd-without-quorum", scene.HoldAsync);
    });

    private static bool WasStoppedByPredecessor(SimulatedCluster cluster) =>
        cluster.Nodes.Any(n => n.StoppedByPredecessorAt == n.Server.Starts);

    /// <summary>Even with -AllowDataLoss, the published primary is no candidate, although its disk is that of a standby again.</summary>
    private static async Task RevertNewPrimaryAsync(Scene scene)
    {
        var next = scene.Cluster["pg2"];
        var old = next.Server.Files with { };
        await scene.WaitAsync(Seconds(3), Seconds(5));
        await HostFaults.WhileOffAsync(scene.Victim, async () =>
        {
            await scene.WaitAsync(Seconds(5), Seconds(6));
            await HostFaults.WhileOffAsync(next, () => Task.FromResult(next.Server.Disk.Files = old));
        });
    }

    private static bool IsLastLeaderTheOnlyStandby(SimulatedCluster cluster) =>
        cluster is { HasLostState: true, Primary: null } && cluster.Operator.Forced.Values.Any(request => request.AllowDataLoss)
        && cluster.Nodes.Where(n => n.Server.Disk.Files is { Signal: Signal.Standby, IsHalfRewound: false }).ToList() is [var only]
        && only.Name == cluster.Etcd.Get(cluster.Config.Etcd.PrimaryKey)?.Value;
}
