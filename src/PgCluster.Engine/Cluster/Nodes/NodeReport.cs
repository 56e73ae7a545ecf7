using System.Text.Json;
using System.Text.Json.Serialization;

namespace PgCluster.Engine.Cluster;

/// <summary>An agent's report on its node, published in etcd and returned by the agent API.</summary>
/// <param name="ObservedAt">The time by the agent's clock.</param>
internal sealed partial record NodeReport(string Name, PostgresStatus Postgres, string AgentVersion, DateTimeOffset ObservedAt)
    : IJsonRecord
{
    /// <summary>
    /// The server's host and port in the agent's configuration, which clients use while it is the primary. Null from an older agent.
    /// </summary>
    public string? Address { get; init; }

    /// <summary>
    /// The agent's machine and data directory, which distinguish a restarted agent from another one of the same name. Null from an older
    /// agent.
    /// </summary>
    public string? Place { get; init; }

    /// <summary>True when the server was already running when its agent started.</summary>
    public bool FoundRunning { get; init; }

    /// <summary>The latest membership revision that the agent has applied; -1 before it has read any.</summary>
    public long MembersRevision { get; init; }

    /// <summary>Why this node must not become the leader, such as a watchdog that cannot start; null if no reason is known.</summary>
    public string? CannotLead { get; init; }

    /// <summary>How many databases and logins would fail on this node; null before its first trial, and from an older agent.</summary>
    public int? ServingFaults { get; init; }

    /// <summary>Why the agent's last attempt to start or rejoin the server failed; null if none has failed since it last ran.</summary>
    public string? LastFailure { get; init; }

    /// <summary>The remedy for <see cref="LastFailure"/>, if the agent knows one.</summary>
    public string? FailureRemedy { get; init; }

    /// <summary>
    /// True while the agent knows that etcd has gone back in time; otherwise null. An agent that started later cannot know.
    /// </summary>
    public bool? RecordsAreOutdated { get; init; }

    /// <summary>True while the agent may have promised the last leader not to replace it (leader.failsafe); otherwise null.</summary>
    public bool? IsPromised { get; init; }

    /// <summary>The position that a leader without etcd sent last; null if the record in etcd is at least as recent.</summary>
    public WalPosition? LeaderPosition { get; init; }

    /// <summary>The <see cref="ClusterPolicy"/> in the file that the agent has loaded; null from an older agent.</summary>
    public IReadOnlyDictionary<string, string>? FilePolicy { get; init; }

    /// <summary>Null unless the node is the leader and automatic failover is on, and from an older agent.</summary>
    public FailoverTime? FailoverTime { get; init; }

    /// <summary>How long a standby needs to replay the WAL that it has received; null while its replay keeps up.</summary>
    public double? ReplaySeconds { get; init; }

    /// <summary>The error of each background loop that has failed recently; null for none.</summary>
    public IReadOnlyList<string>? LoopFailures { get; init; }

    /// <summary>True when the agent has finished its part in a release of the cluster; otherwise null.</summary>
    public bool? IsReleased { get; init; }

    /// <summary>The job that runs on the node; null when there is none, and from an older agent.</summary>
    public NodeJob? Job { get; init; }

    /// <summary>What the agent sees of Pacemaker; null where that is not the cluster's manager.</summary>
    public PacemakerReport? Pacemaker { get; init; }

    /// <summary>The report about the external manager, whichever it is; null when there is none.</summary>
    [JsonIgnore]
    public IManagerReport? Manager { get => field ?? Pacemaker; init; }
}

/// <summary>Writes an LSN as PostgreSQL does.</summary>
internal sealed class LsnJsonConverter : JsonConverter<Lsn>
{
    public override Lsn Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
        Lsn.TryParse(reader.GetString(), out var lsn) ? lsn : throw new JsonException("not an LSN");

    public override void Write(Utf8JsonWriter writer, Lsn value, JsonSerializerOptions options) =>
        writer.WriteStringValue(value.ToString());
}
