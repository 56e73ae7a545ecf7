using PgCluster.Engine.Features.Delegation;
using PgCluster.Tests.Simulation.Cluster;

namespace PgCluster.Tests.Simulation.Faults;

/// <summary>Scenarios in which a scheduled restart of a standby must run exactly once, although a request to etcd fails.</summary>
internal static class ScheduleScenarios
{
    private const string Id = "scheduled-restart";
    private const string Key = StoreKeys.Scheduled + Id;

    public static IEnumerable<Regression> All =>
    [
        new(ClusterSetup.Shipped(), new("start-of-a-scheduled-operation-is-not-confirmed", LoseConfirmationAsync)),
        new(ClusterSetup.Shipped(), new("finished-scheduled-operation-stays-in-etcd", KeepFinishedAsync)),
    ];

    /// <summary>etcd marks the operation as started, but its response does not reach the leader.</summary>
    private static Task LoseConfirmationAsync(Scene scene)
    {
        var leader = scene.Cluster["pg1"].Host;
        var isResponseLost = false;
        scene.Cluster.Etcd.Changed += _ =>
        {
            if (!isResponseLost && FindMarked(scene) is not null)
            {
                isResponseLost = true;
                leader.AnswerLoss = 1;
                scene.World.Outside.Post(Ms(1), () => leader.AnswerLoss = 0);
            }
        };
        return RequireOneRestartAsync(scene);
    }

    /// <summary>The marked key returns as soon as the leader deletes it, as if etcd had not received that request.</summary>
    private static Task KeepFinishedAsync(Scene scene)
    {
        var etcd = scene.Cluster.Etcd;
        StoreEntry? marked = null;
        var hasReturned = false;
        etcd.Changed += _ =>
        {
            marked ??= FindMarked(scene);
            if (!hasReturned && marked is not null && etcd.Get(Key) is null)
            {
                hasReturned = true;
                scene.World.Outside.Post(Ms(1), () => etcd.Commit([], [new StoreOperation.Put(Key, marked.Value)]));
            }
        };
        return RequireOneRestartAsync(scene);
    }

    private static StoreEntry? FindMarked(Scene scene) =>
        Schedule.From(scene.Cluster.Etcd.List(Key)) is [({ IsStarted: true }, var entry)] ? entry : null;

    private static async Task RequireOneRestartAsync(Scene scene)
    {
        var cluster = scene.Cluster;
        var standby = cluster["pg2"].Server;
        var original = standby.Postmaster;
        var restart = new ScheduledOperation
        {
            Cluster = cluster.Config.Name,
            Id = Id,
            Kind = OperationKinds.Restart,
            At = scene.World.Outside.Clock.GetUtcNow() + Seconds(1),
            Nodes = ["pg2"],
        };
        cluster.Etcd.Commit([], [Schedule.Put(restart)]);

        var isReported = await scene.World.UntilAsync(() => cluster.Etcd.Get(StoreKeys.History + Id) is not null, Seconds(60));
        var restarted = standby.Postmaster;
        if (!isReported || restarted == original)
        {
            scene.World.Fail("a scheduled restart has not run");
        }

        await scene.WaitAsync(Seconds(30), Seconds(31));
        if (standby.Postmaster != restarted)
        {
            scene.World.Fail("a scheduled restart has run twice");
        }
    }
}
