namespace PgCluster.Engine.Configuration;

/// <summary>What is true of a cluster under one manager and not under another. Code asks for one of these, never for the manager.</summary>
internal enum ManagerCapability
{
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

    /// <summary>Some nodes may still run the agent of pgsql-cluster-manager.</summary>
    PgcmAgents,
}

/// <summary>The capabilities of each value of cluster.manager.</summary>
internal static class ManagerCapabilities
{
    public static bool Has(this ClusterManager manager, ManagerCapability capability) => manager switch
    {
        ClusterManager.Native => capability is ManagerCapability.Elections or ManagerCapability.ServerControl
            or ManagerCapability.ReplicationControl or ManagerCapability.Membership,
        ClusterManager.Pacemaker => capability is ManagerCapability.StopsSuspendedNodes or ManagerCapability.PgcmAgents,
        _ => throw new ArgumentOutOfRangeException(nameof(manager), manager, "has no capabilities"),
    };

    /// <summary>The error for a request that needs a capability which the manager lacks.</summary>
    /// <param name="what">The request, as a noun phrase.</param>
    /// <param name="remedy">What to do instead; null for a general hint.</param>
    public static PgClusterException Unsupported(this ClusterManager manager, string what, string target, string? remedy = null) =>
        new(Reason.NotSupportedHere, $"{what} is not supported while {manager} manages the cluster (cluster.manager)")
        {
            Target = target,
            Remedy = remedy ?? $"use the tools of {manager}, such as pcs or crm",
        };

    /// <summary>How settings are changed under a manager that controls the servers itself.</summary>
    public static string SettingsRemedy(this ClusterManager manager) => manager == ClusterManager.Pacemaker
        ? "edit the files on each node, and run SELECT pg_reload_conf(); to restart, run pcs resource restart or crm resource restart"
        : "";
}
