namespace PgCluster.Engine.Store;

/// <summary>The etcd keys, relative to the cluster's namespace.</summary>
/// <param name="Primary">Key of the primary's address (etcd.primary_key).</param>
internal sealed partial record StoreKeys(string Primary)
{
    /// <summary>Prefix of the cluster lock. pgsql-cluster-manager uses the same one, so the two products exclude each other.</summary>
    public string Lock => Primary + "/";

    /// <summary>Prefix of the nodes' reports, each under its agent's lease.</summary>
    public const string Nodes = "/nodes/";

    /// <summary>Prefix of the poolers' registrations, each under its controller's lease.</summary>
    public const string Poolers = "/poolers/";

    /// <summary>Prefix of the proxies' reports, each under its proxy's lease.</summary>
    public const string Proxies = "/proxies/";

    /// <summary>The node that may run as a primary, under a lease of its agent.</summary>
    public const string Leader = "/leader";

    /// <summary>The most recent leader. This key outlives the lease.</summary>
    public const string LastLeader = "/last-leader";

    /// <summary>The highest timeline that a server began without the leader lease.</summary>
    public const string AbandonedTimeline = "/abandoned-timeline";

    /// <summary>The leader's heartbeat. A leader that has not written it for the length of its lease has stopped.</summary>
    public const string LeaderHeartbeat = "/leader-beat";

    /// <summary>The grants on which the leader's standby lease depends.</summary>
    public const string StandbyLease = "/standby-lease";

    /// <summary>The periods in which a leader reached no standby. They determine the length of the standby lease.</summary>
    public const string Silences = "/silences";

    /// <summary>Exists while automatic failover is suspended. Its lease is never renewed.</summary>
    public const string Suspended = "/suspended";

    /// <summary>Prefix of the nodes that are out of service, by name. A timed suspension has a lease that is never renewed.</summary>
    public const string SuspendedNodes = "/suspended-nodes/";

    /// <summary>The current or last operation's decision.</summary>
    public const string Operation = "/operation";

    /// <summary>Another database that clients move to, or have moved to.</summary>
    public const string Redirect = "/redirect";

    /// <summary>The synchronous policy the primary last ran under.</summary>
    public const string Synchronous = "/synchronous";

    /// <summary>Which role each node has, as the leader decided last.</summary>
    public const string Roles = "/roles";

    /// <summary>Prefix of the health reports, each under its observer's lease.</summary>
    public const string Health = "/health/";

    /// <summary>Prefix of the history; keys sort by time.</summary>
    public const string History = "/history/";

    /// <summary>Prefix of the last reported event of each kind, so that only one agent adds it to the history.</summary>
    public const string Reported = "/reported/";

    /// <summary>The cluster's identity; absent until it is initialized.</summary>
    public const string Cluster = "/cluster";

    /// <summary>The site that a forced move has replaced. The new etcd has it until an agent of that site sees a leader.</summary>
    public const string LostSite = "/lost-site";

    /// <summary>Prefix of the member records.</summary>
    public const string Members = "/members/";

    /// <summary>See <see cref="InheritedOptions"/>. It is read together with the members, whose names cannot begin with a dot.</summary>
    public const string Inherited = Members + ".inherited";

    /// <summary>
    /// Exists from a release of the cluster to its next initialization. The agents do not manage their servers meanwhile.
    /// </summary>
    public const string Released = "/released";

    /// <summary>Prefix of the scheduled operations, by id.</summary>
    public const string Scheduled = "/scheduled/";

    /// <summary>The revision of the cluster directory that was last applied.</summary>
    public const string DirectoryRevision = "/directory";
}
