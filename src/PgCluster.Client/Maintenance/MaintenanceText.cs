namespace PgCluster.Client;

/// <summary>The sentences about node maintenance that cmdlets and commands share.</summary>
internal static class MaintenanceText
{
    public static string Stop(OperationPlan plan, string node) =>
        $"Stop PostgreSQL on {node} in cluster '{plan.Cluster}'{(plan.To is { } to ? $", after a failover to {to}" : "")}";

    public static string Suspended(string node, NodeSuspension? suspension) =>
        suspension is null ? $"{node} was not taken out of service" : $"{node} is {suspension}";

    public static string Repair(RepairPlan plan)
    {
        var fate = plan.KeepCopy ? "moved aside" : "discarded";
        var discards = plan switch
        {
            { Method: RepairMethod.Follow } => "",
            { DiscardedBytes: 0 } => ". No WAL will be discarded",
            { DiscardedBytes: { } bytes, DiscardedFrom: { } from, DiscardedTo: { } to } =>
                $". {bytes} bytes of diverged WAL ({from} to {to} on timeline {plan.Timeline}) will be {fate}",
            _ => $". An unknown amount of diverged WAL will be {fate}",
        };
        var replaces = $". The data directory will be {(plan.KeepCopy ? "moved aside and " : "")}replaced by a base backup"
            + (plan.CopyBytes is { } size ? $" of {size >> 20} MiB" : "");
        return $"Repair node '{plan.Name}' of cluster '{plan.Cluster}' as a standby of {plan.Upstream} with method {plan.Method}: "
            + $"{plan.Why}{discards}{(plan.Method == RepairMethod.Clone ? replaces : "")}";
    }
}
