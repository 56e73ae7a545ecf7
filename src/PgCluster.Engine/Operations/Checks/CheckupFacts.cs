using System.Net;
using PgCluster.Engine.Health;

namespace PgCluster.Engine.Operations;

/// <summary>The inputs of the health check. A fact that could not be read is null, and causes a warning or a failure.</summary>
internal sealed record CheckupFacts
{
    public required ClusterConfig Config { get; init; }

    public required ClusterView View { get; init; }

    /// <summary>The voting members of etcd; null when they cannot be read.</summary>
    public IReadOnlyList<StoreMember>? StoreMembers { get; init; } = [];

    /// <summary>False when the leader and the suspension could not be read, so that null means unknown.</summary>
    public bool StoreWasRead { get; init; } = true;

    /// <summary>Null when there is no leader.</summary>
    public LeaderRecord? Leader { get; init; }

    public LastLeader? LastLeader { get; init; }

    /// <summary>The suspension in force; null when none is.</summary>
    public ClusterSuspension? Suspension { get; init; }

    /// <summary>The health observers' consensus; null when it cannot be read.</summary>
    public ConsensusView? Consensus { get; init; }

    /// <summary>The result of a simulated election; null when unknown.</summary>
    public ElectionOutlook? Outlook { get; init; }

    /// <summary>
    /// For each agent that responded, the least amount by which its clock is ahead of this machine's; negative when it is behind.
    /// </summary>
    public IReadOnlyDictionary<string, TimeSpan> ClockOffsets { get; init; } = new Dictionary<string, TimeSpan>();

    /// <summary>The settings of each server that this caller could query.</summary>
    public IReadOnlyDictionary<string, ObservedSettings> Settings { get; init; } = new Dictionary<string, ObservedSettings>();

    /// <summary>Why a node is missing from <see cref="Settings"/>.</summary>
    public IReadOnlyDictionary<string, string> SettingsErrors { get; init; } = new Dictionary<string, string>();

    /// <summary>The addresses of <see cref="PoolerAccess.Hosts"/>; empty for a host that this machine cannot resolve.</summary>
    public IReadOnlyDictionary<string, IReadOnlyList<IPAddress>> Addresses { get; init; } =
        new Dictionary<string, IReadOnlyList<IPAddress>>();

    /// <summary>The configuration's secrets and logs that every user of this machine can read.</summary>
    public IReadOnlyList<string> OpenFiles { get; init; } = [];
}
