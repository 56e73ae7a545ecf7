using System.Globalization;

namespace PgCluster;

/// <summary>
/// A node that is out of service. It is not promoted, chosen for reads or used as a synchronous standby. Its processes keep running, and a
/// primary stays the primary until a failover.
/// </summary>
public sealed record NodeSuspension
{
    /// <summary>The cluster's name.</summary>
    public required string Cluster { get; init; }

    /// <summary>The node.</summary>
    public required string Name { get; init; }

    /// <summary>The user who took the node out of service, as user@host.</summary>
    public required string Owner { get; init; }

    /// <summary>The reason that the user gave.</summary>
    public string Why { get; init; } = "";

    /// <summary>The start time, by the owner's clock.</summary>
    public required DateTimeOffset Since { get; init; }

    /// <summary>
    /// The end time, by the owner's clock; null when an operator must resume the node. etcd expires the record by its own clock; failing
    /// that, an agent deletes it a minute later.
    /// </summary>
    public DateTimeOffset? Until { get; init; }

    /// <summary>True when the node was drained: another node has its replication role, and it is a Spare until it is resumed.</summary>
    public bool HandsOver { get; init; }

    /// <summary>True if Stop-PgClusterNode created the suspension, so that Start-PgClusterNode ends it.</summary>
    public bool EndsAtStart { get; init; }

    /// <summary>True from Stop-PgClusterNode to Start-PgClusterNode. The agent neither starts nor reinitializes the server.</summary>
    public bool KeepsStopped { get; init; }

    /// <summary>The client sessions that remained at the drain timeout; null when sessions were not drained.</summary>
    public IReadOnlyList<ClientSession>? Sessions { get; init => field = ValueList.Of(value); }

    /// <summary>The user, end time and reason.</summary>
    public override string ToString() => string.Create(
        CultureInfo.InvariantCulture,
        $"{(HandsOver ? "drained" : "suspended")} by {Owner}{(Until is { } until ? $" until {until.ToUniversalTime():u}" : "")}: "
            + $"{Why}");
}

/// <summary>The options for taking a node out of service.</summary>
public sealed record NodeSuspensionRequest
{
    /// <summary>The node.</summary>
    public required string Node { get; init; }

    /// <summary>The duration; null to last until an operator resumes the node.</summary>
    public TimeSpan? Length { get; init; }

    /// <summary>True to fail over if the node is the primary, and to wait until it has no client sessions.</summary>
    public bool Drain { get; init; }

    /// <summary>
    /// True to give the node's replication role to another node, and to fail over if it is the primary. It becomes a Spare.
    /// </summary>
    public bool HandsOver { get; init; }

    /// <summary>True to shut down PostgreSQL after the drain. An existing suspension is kept.</summary>
    public bool ShutDown { get; init; }

    /// <summary>
    /// The timeout of the whole operation; null for only the timeouts of its steps. On expiry, all steps except a failover are undone.
    /// </summary>
    public TimeSpan? Limit { get; init; }

    /// <summary>How long to wait for client sessions to finish.</summary>
    public TimeSpan DrainTimeout { get; init; } = TimeSpan.FromMinutes(1);

    /// <summary>True to continue even if fewer synchronous standbys remain than the configuration requests.</summary>
    public bool Force { get; init; }

    /// <summary>The reason, which other users see.</summary>
    public string Why { get; init; } = "";

    /// <summary>The requesting user, as user@host.</summary>
    public string Actor { get; init; } = "";

    /// <summary>True when the server stops in any case. A refusal would only turn the planned failover into an automatic one.</summary>
    internal bool ServerStops { get; init; }
}
