using PgCluster.Engine.State;

namespace PgCluster.Engine.Operations;

/// <summary>A whole cluster as one observer sees it: what every decision is made from.</summary>
internal sealed record ClusterView
{
    public required string Cluster { get; init; }

    public required IClusterManager Manager { get; init; }

    /// <summary>synchronous.mode of the observer's configuration.</summary>
    public SynchronousMode SynchronousMode { get; init; } = SynchronousMode.Manual;

    /// <summary>rejoin.external_slots of the observer's configuration.</summary>
    public IReadOnlyList<string> ExternalSlots { get; init; } = [];

    /// <summary>The store's health.</summary>
    public required StoreHealth Store { get; init; }

    /// <summary>The published address with its revisions; null when none is published.</summary>
    public StoreEntry? PublishedPrimary { get; init; }

    /// <summary>Who holds the lock; null when it is free.</summary>
    public StoreLockState? Lock { get; init; }

    /// <summary>The last decision; null when there was none.</summary>
    public OperationDecision? Decision { get; init; }

    /// <summary>The synchronous policy the primary last ran under; null when none was recorded.</summary>
    public SynchronousPolicyRecord? Synchronous { get; init; }

    /// <summary>Where clients move to, or have moved to; null while they belong to the primary.</summary>
    public Redirect? Redirect { get; init; }

    /// <summary>Every node of the configuration.</summary>
    public required IReadOnlyList<NodeObservation> Nodes { get; init; }

    /// <summary>Every pooler configured or registered.</summary>
    public required IReadOnlyList<PoolerObservation> Poolers { get; init; }

    /// <summary>Sessions on the primary that would keep a pooler from pausing. Read for the plans that pause only.</summary>
    public IReadOnlyList<PauseBlocker> Blockers { get; init; } = [];

    /// <summary>Why <see cref="Blockers"/> could not be read; null when they were.</summary>
    public string? BlockersUnknown { get; init; }

    /// <summary>What is on the primary only and would be empty after a failover; null when its agent was not asked.</summary>
    public UnloggedTables? UnloggedTables { get; init; }

    /// <summary>
    /// True when the PostgreSQL of the published primary answers although no agent says that it runs as a primary: asked directly, over the
    /// network.
    /// </summary>
    public bool PublishedPrimaryAnswers { get; init; }

    /// <summary>Who holds the leader's lease; null when nobody does.</summary>
    public LeaderRecord? Leader { get; init; }

    /// <summary>The record of the last leader; null when no node has led.</summary>
    public LastLeader? LastLeader { get; init; }

    /// <summary>The nodes that run as a primary: one in a sound cluster.</summary>
    public IEnumerable<NodeObservation> RunningPrimaries => Nodes.Where(n => n.IsRunningPrimary);

    /// <summary>The one primary; null when there is none or more than one.</summary>
    public NodeObservation? Primary => RunningPrimaries.Take(2).ToArray() is [var only] ? only : null;

    /// <summary>The evidence of a check that nobody runs as a primary: what each node is instead.</summary>
    public string NoPrimaryEvidence =>
        "no node runs as a primary: " + string.Join(
            "; ",
            Nodes.Select(n => $"{n.Name} is {n.Node.Role} {n.Node.State}{(n.Node.Evidence.Length == 0 ? "" : $", {n.Node.Evidence}")}"));

    /// <summary>The node the published address belongs to; null when none.</summary>
    public NodeObservation? PublishedNode =>
        PublishedPrimary is { } entry && PrimaryAddress.TryParse(entry.Value, out var address)
            ? Nodes.FirstOrDefault(n => n.Node.Host == address.Host && n.Node.Port == address.Port)
            : null;
}

/// <summary>One node at the moment of a view.</summary>
/// <param name="Node">As people see it.</param>
/// <param name="Postgres">As its agent sees its server; null when the agent does not answer, or is pgsql-cluster-manager's.</param>
internal sealed record NodeObservation(ClusterNode Node, PostgresStatus? Postgres)
{
    public string Name => Node.Name;

    /// <summary>Host and port of its server as its agent's configuration has them; null when that did not say.</summary>
    public string? Address { get; init; }

    /// <summary>Why it must not lead as it is, as its agent says; null when it may.</summary>
    public string? CannotLead { get; init; }

    /// <summary>True when its agent has seen etcd go back in time. See <see cref="Rules.CommitQuorum.RecordsAreOutdated"/>.</summary>
    public bool RecordsAreOutdated { get; init; }

    /// <summary>What its agent reports about an external manager; null when it does not answer, or there is no such manager.</summary>
    public IManagerReport? Manager { get; init; }

    /// <summary>True for a standby that has more WAL on the primary's timeline than the primary: the primary has lost data.</summary>
    public bool IsAhead { get; init; }

    /// <summary>What <see cref="ClusterInspector"/> found; null when the agent was not asked, or did not answer.</summary>
    public NodeInspection? Inspection { get; init; }

    /// <summary>Why the agent gave no <see cref="Inspection"/>.</summary>
    public string? InspectionError { get; init; }

    /// <summary>
    /// True when its agent is pgsql-cluster-manager's: what is known of the node is what another agent sees of it in Pacemaker.
    /// </summary>
    public bool IsPgcm { get; init; }

    /// <summary>True when its agent answers, whoever's it is.</summary>
    public bool Answers => Postgres is not null || IsPgcm;

    /// <summary>True when its server accepts connections.</summary>
    public bool AcceptsConnections => Node.State is NodeState.Running or NodeState.NotStreaming;

    /// <summary>True when its server runs as a primary, as its agent says.</summary>
    public bool IsRunningPrimary => Node is { Role: NodeRole.Primary, State: NodeState.Running };
}

/// <summary>One pooler at the moment of a view.</summary>
/// <param name="Pooler">As its keeper sees it.</param>
/// <param name="Proxy">What its proxy last published; null when no proxy is alive.</param>
/// <param name="Configured">True when the configuration names it, false when it only registered itself.</param>
internal sealed record PoolerObservation(PoolerInfo Pooler, ProxyReport? Proxy, bool Configured)
{
    public string Name => Pooler.Name;

    /// <summary>True when an operation that its clients are not to notice pauses it.</summary>
    public bool IsToPause => Pooler is { State: PoolerState.Active, Obstacle: null };
}
