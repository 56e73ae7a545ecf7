namespace PgCluster;

/// <summary>A planned failover or a rolling restart that the leader's agent runs at a later time.</summary>
public sealed record ScheduledOperation
{
    /// <summary>The cluster's name.</summary>
    public required string Cluster { get; init; }

    /// <summary>The id. The operation's report in the history has the same one.</summary>
    public required string Id { get; init; }

    /// <summary>failover or restart.</summary>
    public required string Kind { get; init; }

    /// <summary>When the operation is due, by the clock of the leader's host.</summary>
    public required DateTimeOffset At { get; init; }

    /// <summary>
    /// For a failover, the primary when it was scheduled. The failover is skipped if another node is the primary by then.
    /// </summary>
    public string? From { get; init; }

    /// <summary>For a failover, the node to promote; null for the best candidate at that time.</summary>
    public string? Target { get; init; }

    /// <summary>For a failover, the site of the new primary; null for the active site.</summary>
    public string? Site { get; init; }

    /// <summary>For a failover, how to treat sessions that would block the pause of a pooler.</summary>
    public BlockerPolicy BlockerPolicy { get; init; }

    /// <summary>For a restart, the nodes; empty for all.</summary>
    public IReadOnlyList<string> Nodes { get; init => field = ValueList.Of(value); } = ValueList.Empty<string>();

    /// <summary>For a restart, true to restart only the nodes that have a pending restart at that time.</summary>
    public bool PendingOnly { get; init; }

    /// <summary>True once an agent has started the operation. It can then no longer be cancelled.</summary>
    public bool IsStarted { get; init; }

    /// <summary>The reason to record in the history.</summary>
    public string Why { get; init; } = "";

    /// <summary>The requesting user, as user@host.</summary>
    public string Actor { get; init; } = "";

    /// <summary>The name in the certificate of the client that scheduled it; null without TLS.</summary>
    public string? Certificate { get; init; }

    /// <summary>What the operation does, for example failover from pg01 to pg02.</summary>
    public string Description => Kind == OperationKinds.Failover
        ? $"failover from {From} to {Target ?? "the best candidate"}{(Site is null ? "" : $" at the site {Site}")}"
        : $"{Kind} of {(Nodes.Count == 0 ? "all nodes" : string.Join(", ", Nodes))}{(PendingOnly ? ", if a restart is pending" : "")}";

    /// <inheritdoc/>
    public override string ToString() => $"{Kind} in {Cluster} at {At:u}";
}
