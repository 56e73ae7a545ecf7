using PgCluster.Tests.Simulation.Cluster;
using PgCluster.Tests.Simulation.Postgres;

namespace PgCluster.Tests.Simulation.Faults;

/// <summary>Faults of PostgreSQL and of its disk.</summary>
internal static class ServerFaults
{
    public static IEnumerable<Fault> All => Local.Select(fault => fault with { IsLocal = true });

    private static IEnumerable<Fault> Local =>
    [
        new("standby-lags", scene => scene.DuringAsync(
            () => scene.Victim.Server.Lag = scene.Dice.Spread(Ms(200), Seconds(8)), () => scene.Victim.Server.Lag = TimeSpan.Zero)),
        new("replication-reset", scene =>
        {
            scene.Victim.Server.Postmaster?.Senders.Disconnect();
            return Task.CompletedTask;
        }),
        new("postmaster-killed", scene => CrashAsync(scene, TimeSpan.Zero, Kill)) { Outage = Seconds(7) },
        new("backend-killed", scene => CrashAsync(scene, TimeSpan.Zero, KillBackend)) { Outage = Seconds(7) },
        new("slow-recovery", RecoverSlowlyAsync) { Outage = Seconds(7), Applies = FailsOverAtOnce },
        new("slow-recovery", RecoverSlowlyAsync) { Outage = Seconds(40), Applies = setup => !FailsOverAtOnce(setup) },
        new(
            "server-hangs",
            scene => scene.Victim.Server.Postmaster?.Process is { } p ? scene.DuringAsync(p.Freeze, p.Thaw) : Task.CompletedTask)
        {
            Outage = Seconds(25),
        },
        new("server-slow", scene => scene.DuringAsync(
            () => scene.Victim.Server.Slowness = scene.Dice.Spread(Ms(50), Seconds(5)),
            () => scene.Victim.Server.Slowness = TimeSpan.Zero)),
        new("disk-hangs", scene => scene.DuringAsync(scene.Victim.Server.Disk.Hang, scene.Victim.Server.Disk.Continue))
        {
            Outage = Seconds(30)
        },
        new("disk-slow", scene => scene.DuringAsync(
            () => scene.Victim.Server.Disk.Latency = scene.Dice.Spread(Ms(20), Seconds(3)),
            () => scene.Victim.Server.Disk.Latency = Ms(2))),
        new("reload-ignored", IgnoreReloadsAsync),
        new("replay-paused", scene => scene.Victim.Server.Postmaster is { Phase: Phase.Standby } standby
            ? scene.DuringAsync(() => standby.Receiver.Pause(true), () => standby.Receiver.Pause(false))
            : Task.CompletedTask),
    ];

    private static bool FailsOverAtOnce(ClusterSetup setup) =>
        setup is { IsSynchronous: true, ListOnPrimaryOnly: false, Config.Failover.PrimaryCrash: not CrashPolicy.Restart };

    private static Task RecoverSlowlyAsync(Scene scene) =>
        CrashAsync(scene, scene.Dice.Between(Seconds(35), Seconds(70)), scene.Dice.Pick<Action<Server>>(Kill, KillBackend));

    private static void Kill(Server server) => server.Kill("by the fault");

    private static void KillBackend(Server server) => server.Postmaster?.CrashBackend();

    private static Task CrashAsync(Scene scene, TimeSpan recovery, Action<Server> crash)
    {
        var server = scene.Victim.Server;
        server.RecoveryTime = recovery > server.RecoveryTime ? recovery : server.RecoveryTime;
        crash(server);
        return scene.IsAlone ? scene.HoldAsync() : Task.CompletedTask;
    }

    private static Task IgnoreReloadsAsync(Scene scene) => scene.DuringAsync(
        () => scene.Victim.Server.HasConfigurationError = true,
        () =>
        {
            scene.Victim.Server.HasConfigurationError = false;
            scene.Victim.Server.Postmaster?.Reload();
        });
}
