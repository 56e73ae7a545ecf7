namespace PgCluster.Bench.Hosts;

/// <summary>What a cluster on hosts is to be.</summary>
internal sealed record HostedClusterOptions
{
    /// <summary>The executable pgcluster; null for the one built with this.</summary>
    public string? Agent { get; init; }

    /// <summary>Seconds until a host starts a program again that ended.</summary>
    public double RestartDelay { get; init; } = 1;

    /// <summary>The same for an agent, whose unit has a fifth of the other units' RestartSec.</summary>
    public double AgentRestartDelay => RestartDelay / 5;

    /// <summary>Size of each host's disk.</summary>
    public int DiskMegabytes { get; init; } = 1536;

    /// <summary>True when the servers have a <see cref="WalArchive"/>.</summary>
    public bool Archives { get; init; }

    /// <summary>The directory that receives the logs when the cluster is removed; null to discard them.</summary>
    public string? KeptLogs { get; init; }

    /// <summary>The options that differ from those of a new cluster, for example leader.ttl.</summary>
    public IReadOnlyDictionary<string, string> Settings { get; init; } = new Dictionary<string, string>();
}
