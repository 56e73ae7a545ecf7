namespace PgCluster.Engine.Cluster;

/// <summary>An agent's read-only survey of its server before the cluster is adopted.</summary>
internal sealed record NodeSurvey : IJsonRecord
{
    public required PostgresStatus Server { get; init; }

    /// <summary>server_version_num; 0 when the server does not run.</summary>
    public int VersionNumber { get; init; }

    /// <summary>When its postmaster started, by its clock; null when it does not run.</summary>
    public DateTimeOffset? StartedAt { get; init; }

    /// <summary>True when pg_rewind can work on it: wal_log_hints or data checksums.</summary>
    public bool CanBeRewound { get; init; }

    /// <summary>The privileges that the agents' role still needs to be granted; null for none, and from an older agent.</summary>
    public IReadOnlyList<string>? MissingRights { get; init; }

    /// <summary>max_wal_senders.</summary>
    public int MaxWalSenders { get; init; }

    /// <summary>max_replication_slots.</summary>
    public int MaxReplicationSlots { get; init; }

    /// <summary>The application_name a standby streams under; null on a primary.</summary>
    public string? StreamsAs { get; init; }

    /// <summary>The systemd unit that runs the server, unless it is the agent's; null when there is none.</summary>
    public string? Service { get; init; }

    /// <summary>Null when the server does not run, or an agent of an earlier version answers.</summary>
    public NextStart? NextStart { get; init; }

    /// <summary>Sessions of other managers in this server, by application_name.</summary>
    public IReadOnlyList<string>? ManagerSessions { get; init; }

    /// <summary>Programs of other managers that run on this host.</summary>
    public IReadOnlyList<string>? ManagerPrograms { get; init; }

    /// <summary>Whether this host can log in to the other servers, for replication and as the agents' role.</summary>
    public IReadOnlyList<SurveyedLink>? Links { get; init; }

    /// <summary>Whether a server could be created on the node; null if it has one.</summary>
    public NewServerSurvey? NewServer { get; init; }

    public string? AgentVersion { get; init; }
}

/// <summary>An agent's survey of an empty data directory.</summary>
/// <param name="Version">The newest installed major version, which a new server would use; 0 when none is installed.</param>
/// <param name="Obstacle">Why a server cannot be created there, by initdb or a base backup; null when it can.</param>
internal sealed record NewServerSurvey(int Version, string? Obstacle);

/// <summary>Whether a node can log in to another node's server.</summary>
/// <param name="Node">The other node.</param>
/// <param name="Replication">The error of a replication connection; null on success.</param>
/// <param name="Superuser">The error of a login as the agents' role; null on success.</param>
internal sealed record SurveyedLink(string Node, string? Replication, string? Superuser);
