namespace PgCluster.Engine.Configuration;

/// <summary>A property that depends on the cluster manager. Code tests a capability, never the manager itself.</summary>
internal enum ManagerCapability
{
    /// <summary>
    /// An agent runs on every node, and the cluster's state is in etcd. Otherwise each process has its own copy of the state.
    /// </summary>
    Agents,

    /// <summary>The agents hold the leader lease, run elections and record each automatic failover in the history.</summary>
    Elections,

    /// <summary>The agents start, stop and restart PostgreSQL.</summary>
    ServerControl,

    /// <summary>The agents write primary_conninfo and synchronous_standby_names, maintain the slots and assign the roles.</summary>
    ReplicationControl,

    /// <summary>The cluster's identity and members are stored in etcd, and operations change them.</summary>
    Membership,

    /// <summary>The manager stops PostgreSQL on a node that is out of service.</summary>
    StopsSuspendedNodes,

    /// <summary>The manager lists another synchronous standby when one is lost.</summary>
    ReplacesSynchronousStandbys,

    /// <summary>Some nodes may still run the agent of pgsql-cluster-manager.</summary>
    PgcmAgents,
}

/// <summary>A task that an external manager does with its own commands.</summary>
internal enum ManagerTask
{
    Other,
    Settings,
    Restart,
    Repair,
    Suspend,
    Resume,
    ChangeNode,
    ChangeMembers,
    Initialize,
    Schedule,
    MajorUpgrade,
}

/// <summary>The capabilities of each value of cluster.manager.</summary>
internal static class ManagerCapabilities
{
    public static bool Has(this ClusterManager manager, ManagerCapability capability) => manager switch
    {
        ClusterManager.Native => capability is ManagerCapability.Agents or ManagerCapability.Elections or ManagerCapability.ServerControl
            or ManagerCapability.ReplicationControl or ManagerCapability.Membership,
        ClusterManager.Pacemaker =>
            capability is ManagerCapability.Agents or ManagerCapability.StopsSuspendedNodes or ManagerCapability.PgcmAgents,
        ClusterManager.Patroni => capability is ManagerCapability.ReplacesSynchronousStandbys,
        _ => throw new ArgumentOutOfRangeException(nameof(manager), manager, "has no capabilities"),
    };

    /// <summary>The error for a request that needs a capability which the manager lacks.</summary>
    /// <param name="what">The request, as a noun phrase.</param>
    /// <param name="remedy">What to do instead; null for a general hint.</param>
    public static PgClusterException Unsupported(this ClusterManager manager, string what, string target, string? remedy = null) =>
        new(Reason.NotSupportedHere, $"{what} is not supported while {manager} manages the cluster (cluster.manager)")
        {
            Target = target,
            Remedy = remedy ?? manager.HowTo(ManagerTask.Other, target),
        };

    /// <summary>How an operator does a task under an external manager.</summary>
    public static string HowTo(this ClusterManager manager, ManagerTask task, string cluster) => (manager, task) switch
    {
        (ClusterManager.Patroni, ManagerTask.Settings) => $"run patronictl show-config {cluster}, or patronictl edit-config {cluster}",
        (ClusterManager.Patroni, ManagerTask.Restart) => $"run patronictl restart {cluster}",
        (ClusterManager.Patroni, ManagerTask.Repair) => $"run patronictl reinit {cluster} MEMBER",
        (ClusterManager.Patroni, ManagerTask.Suspend) => $"run patronictl pause --wait {cluster}, and later patronictl resume {cluster}",
        (ClusterManager.Patroni, ManagerTask.Resume) => $"run patronictl resume --wait {cluster}",
        (ClusterManager.Patroni, ManagerTask.ChangeNode) =>
            $"change the tags in the member's Patroni configuration, then run patronictl reload {cluster} MEMBER",
        (ClusterManager.Patroni, ManagerTask.ChangeMembers) => $"start or stop Patroni on that host, then check patronictl list {cluster}",
        (ClusterManager.Patroni, ManagerTask.Initialize) =>
            "use a configuration with cluster.manager = \"native\", and run Initialize-PgCluster -FromPatroni",
        (ClusterManager.Patroni, ManagerTask.Schedule) =>
            $"use --scheduled with patronictl switchover or patronictl restart, and patronictl flush {cluster} to cancel",
        (_, ManagerTask.MajorUpgrade) =>
            $"{manager} would restart or promote the old version while pg_upgrade runs; move the databases to a new cluster with "
            + "Start-PgSwitchover, or let PgCluster manage this one first",
        (ClusterManager.Patroni, _) => "use patronictl, or adopt the cluster with Initialize-PgCluster -FromPatroni",
        (_, ManagerTask.Settings) =>
            "edit the files on each node, and run SELECT pg_reload_conf(); to restart, run pcs resource restart or crm resource restart",
        _ => $"use the tools of {manager}, such as pcs or crm",
    };
}
