using PgCluster.Engine.Features.Delegation;
using PgCluster.Tests.Simulation.Cluster;

namespace PgCluster.Tests.Simulation.Faults;

/// <summary>Scenarios in which a scheduled restart of a standby must run once, although a request to etcd fails.</summary>
internal static class ScheduleScenarios
{
    private const string Id = "scheduled-restart";
    private const string Key = StoreKeys.Scheduled + Id;

    public static IEnumerable<Regression> All =>
    [
        new(ClusterSetup.Shipped(), new("start-of-a-scheduled-operation-is-not-confirmed", LoseConfirmationAsync)),
        new(ClusterSetup.Shipped(), new("finished-scheduled-operation-stays-in-etcd", KeepFinishedAsync)),
        new(ClusterSetup.Shipped(), new("another-agent-starts-a-scheduled-operation", LoseRaceAsync)),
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

    /// <summary>
    /// Another agent marks the operation while the leader plans it. A former leader of 0.4.0 can do that, because its mark does not depend
    /// on the leader key.
    /// </summary>
    private static async Task LoseRaceAsync(Scene scene)
    {
        var etcd = scene.Cluster.Etcd;
        var standby = scene.Cluster["pg2"].Server;
        var original = standby.Postmaster;
        var restart = ScheduleRestart(scene);
        var isMarked = false;
        etcd.KeyRead += key =>
        {
            if (key == Key && !isMarked)
            {
                isMarked = true;
                etcd.Commit([], [Schedule.Put(restart with { IsStarted = true })]);
            }
        };

        await scene.WaitAsync(Seconds(30), Seconds(31));
        if (!isMarked)
        {
            scene.World.Fail("the leader has not read the scheduled restart");
        }

        if (standby.Postmaster != original)
        {
            scene.World.Fail("the leader has run a restart that another agent had started");
        }
    }

    private static StoreEntry? FindMarked(Scene scene) =>
        Schedule.From(scene.Cluster.Etcd.List(Key)) is [({ IsStarted: true }, var entry)] ? entry : null;

    private static ScheduledOperation ScheduleRestart(Scene scene)
    {
        var restart = new ScheduledOperation
        {
            Cluster = scene.Cluster.Config.Name,
            Id = Id,
            Kind = OperationKinds.Restart,
            At = scene.World.Outside.Clock.GetUtcNow() + Seconds(1),
            Nodes = ["pg2"],
        };
        scene.Cluster.Etcd.Commit([], [Schedule.Put(restart)]);
        return restart;
    }

    private static async Task RequireOneRestartAsync(Scene scene)
    {
        var cluster = scene.Cluster;
        var standby = cluster["pg2"].Server;
        var original = standby.Postmaster;
        ScheduleRestart(scene);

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
