namespace PgCluster;

/// <summary>A cluster at a glance.</summary>
public sealed record ClusterSummary
{
    /// <summary>The cluster's name.</summary>
    public required string Name { get; init; }

    /// <summary>What holds it together: native or pacemaker.</summary>
    public required string Manager { get; init; }

    /// <summary>Name of the primary; null when there is none.</summary>
    public string? Primary { get; init; }

    /// <summary>The published address of the primary, host or host:port; null when none is published.</summary>
    public string? PrimaryAddress { get; init; }

    /// <summary>The primary's timeline; 0 when unknown.</summary>
    public int Timeline { get; init; }

    /// <summary>Nodes in the configuration.</summary>
    public int Nodes { get; init; }

    /// <summary>Nodes that run (and stream, when standby).</summary>
    public int NodesRunning { get; init; }

    /// <summary>What commits wait for, by the configuration, and what gives way when there are too few standbys.</summary>
    public SynchronousMode SynchronousMode { get; init; }

    /// <summary>Names of the synchronous standbys.</summary>
    public IReadOnlyList<string> SynchronousStandbys { get; init => field = Indexable.Of(value); } = [];

    /// <summary>
    /// How many acknowledged commits the loss of the primary could cost now, in one line. It begins with "none" when that is none.
    /// </summary>
    public string DataLossBound { get; init; } = "unknown";

    /// <summary>Poolers known to the cluster.</summary>
    public int Poolers { get; init; }

    /// <summary>Poolers that are paused now.</summary>
    public int PoolersPaused { get; init; }

    /// <summary>True when etcd has a leader and answers linearizable reads.</summary>
    public bool Quorum { get; init; }

    /// <summary>Who holds the cluster's lock and why; null when it is free.</summary>
    public string? LockHolder { get; init; }

    /// <summary>True when the agents replace a lost primary without a person, by the configuration.</summary>
    public bool Automatic { get; init; }

    /// <summary>The suspension of that; null when there is none.</summary>
    public ClusterSuspension? Suspension { get; init; }

    /// <summary>What happens when the primary is lost, in words: automatic, manual, the suspension, or unknown without etcd.</summary>
    public string Failover => Suspension?.ToString() ?? (!Quorum ? "unknown" : Automatic ? "automatic" : "manual");

    /// <summary>The nodes that are out of service, each with who, until when and why.</summary>
    public IReadOnlyList<NodeSuspension> SuspendedNodes { get; init => field = Indexable.Of(value); } = [];

    /// <summary>The file this cluster was opened from; null when none.</summary>
    public string? ConfigFile { get; init; }
}

/// <summary>What holds a cluster together.</summary>
public enum ClusterManager
{
    /// <summary>The agents themselves elect and promote, through an etcd lease.</summary>
    Native = 0,

    /// <summary>Pacemaker decides; the agents report and ask.</summary>
    Pacemaker,
}

/// <summary>What commits wait for, and what gives way when there are too few standbys.</summary>
public enum SynchronousMode
{
    /// <summary>synchronous_standby_names is the operator's: it is recorded and never changed.</summary>
    Manual = 0,

    /// <summary>Commits wait for nobody.</summary>
    Performance,

    /// <summary>Commits wait for as many standbys as asked for while there are that many, then for fewer, then for none.</summary>
    Availability,

    /// <summary>Commits wait for as many standbys as asked for, however long that takes.</summary>
    Protection,
}

/// <summary>A time in which the agents replace nobody by themselves. It ends by itself.</summary>
public sealed record ClusterSuspension
{
    /// <summary>The cluster's name.</summary>
    public required string Cluster { get; init; }

    /// <summary>user@host of who asked for it.</summary>
    public required string Owner { get; init; }

    /// <summary>Why.</summary>
    public string Why { get; init; } = "";

    /// <summary>Since when, by the owner's clock.</summary>
    public required DateTimeOffset Since { get; init; }

    /// <summary>Until when, by the owner's clock; etcd ends it by its own, or else an agent a minute later.</summary>
    public required DateTimeOffset Until { get; init; }

    /// <summary>Until when, by whom and why.</summary>
    public override string ToString() => VisibleText.Of($"suspended until {Until.ToUniversalTime():u} by {Owner}: {Why}");
}
