using PgCluster.Engine.Configuration;
using PgCluster.Engine.Leadership;

namespace PgCluster.Bench.Faults;

/// <summary>
/// The write gap that a fault would cause if elections and promotions took no time: the timeout that detects it, or the time during
/// which no node can serve. It follows from the settings and is not measured.
/// </summary>
internal static class FaultFloor
{
    public static TimeSpan Of(Fault fault, FaultOptions options)
    {
        var ttl = Setting("leader.ttl") ?? new LeaderConfig().Ttl;
        var standbys = (Setting("leader.standby_lease") ?? NewClusterDefaults.Leader.StandbyLease) is { Ticks: > 0 } length
            ? new StandbyLeaseTiming(length)
            : null;
        var hold = fault.Freezes ? options.Freeze : options.Hold;
        return fault.Name switch
        {
            "node-cut" or "standbys-cut" or "node-deaf" or "node-mute" or "power-cut" or "slow-archive" or "winner-lost" =>
                standbys?.Length ?? ttl,
            "node-freeze" => standbys?.Patience ?? ttl,
            "agent-stop" => standbys?.Patience - standbys?.FreezeAfter ?? new LeaderTiming(ttl).SafetyMargin,
            "target-lost" or "etcd-restore" => ttl,
            "server-hang" => Setting("health.failover_timeout") ?? new HealthConfig().FailoverTimeout,
            "both-kill" or "election-agent" => TimeSpan.FromSeconds(options.Cluster.AgentRestartDelay),
            "pooler-kill" => TimeSpan.FromSeconds(options.RestartDelay),
            "etcd-all" when options.Settings.GetValueOrDefault("leader.failsafe") != "false" => TimeSpan.Zero,
            _ => fault.StopsWrites ? hold : TimeSpan.Zero,
        };

        TimeSpan? Setting(string option) => DurationText.TryParse(options.Settings.GetValueOrDefault(option, ""));
    }
}
