using System.Text.Json.Serialization;

namespace PgCluster.Engine.Cluster;

/// <summary>
/// The record in etcd that points the poolers to the target of a database move. It changes from Pending to Active only by compare-and-swap,
/// after the source database has recorded the cutover. Without a redirect, the poolers point to the primary.
/// </summary>
/// <param name="RunId">The database move.</param>
/// <param name="State">Pending or active.</param>
/// <param name="Host">The target's host, as the poolers reach it.</param>
/// <param name="Port">The target's TCP port.</param>
/// <param name="Database">The name of the target database.</param>
/// <param name="SourceDatabase">The name of the source database.</param>
internal sealed record Redirect(Guid RunId, RedirectState State, string Host, int Port, string Database, string SourceDatabase)
    : IKeyedRecord
{
    /// <summary>True when the target is in this cluster. The poolers then point to the current primary, not to the host and port.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool InCluster { get; init; }

    /// <summary>The target server's system identifier; null when it could not be read, and in records of version 0.1.0.</summary>
    public string? SystemIdentifier { get; init; }

    /// <summary>
    /// The servers of a target cluster as host:port,host:port. Host and Port follow its primary. Null for a single address.
    /// </summary>
    public string? Servers { get; init; }

    /// <summary>True while the primary's agent finds no primary among <see cref="Servers"/>.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool NoPrimary { get; init; }

    /// <summary>The redirect of an earlier move. It applies while this one is pending, and again after a rollback of this one.</summary>
    public Redirect? Before { get; init; }

    /// <summary>The redirect that applies now; null when the poolers use the configured database on the primary.</summary>
    internal Redirect? InForce => State == RedirectState.Active ? this : Before;

    /// <summary>True when the poolers point to a server outside this cluster.</summary>
    internal bool PointsOutsideCluster => InForce is { InCluster: false };

    /// <summary>The poolers' target while this redirect applies.</summary>
    internal PoolerTarget Target => new(new PrimaryAddress(Host, Port), Database, Database == SourceDatabase ? null : SourceDatabase);

    /// <summary>False for a record that no pooler could apply.</summary>
    internal bool IsUsable =>
        PrimaryAddress.TryParse(Host is null ? null : new PrimaryAddress(Host, Port).ToHostAndPort(), out _)
        && !string.IsNullOrEmpty(Database) && !string.IsNullOrEmpty(SourceDatabase) && Before is not { IsUsable: false };

    /// <summary>True for a database of this cluster that the clients have left, by this move or by an earlier one.</summary>
    internal bool IsFrom(string database, ClusterConfig config)
    {
        var isTarget = InCluster && database == Database;
        return !isTarget && (database == SourceDatabase || database == config.Postgres.Database);
    }

    /// <summary>Keeps the current server while it is writable. Otherwise changes to the writable server, if there is exactly one.</summary>
    internal Redirect AtPrimary(IReadOnlyList<PrimaryAddress> writable)
    {
        if (writable.Contains(Target.Address))
        {
            return this with { NoPrimary = false };
        }

        if (writable is [var only])
        {
            return this with { Host = only.Host, Port = only.Port, NoPrimary = false };
        }

        return this with { NoPrimary = true };
    }

    /// <summary>The node that has the target's address; null when none has.</summary>
    internal NodeConfig? NodeAt(IEnumerable<NodeConfig> nodes) =>
        nodes.FirstOrDefault(n => n.Port == Port && string.Equals(n.Host, Host, StringComparison.OrdinalIgnoreCase));

    public static string Key => StoreKeys.Redirect;

    /// <summary>Parses the output of ToJson; null for any other text.</summary>
    public static Redirect? FromJson(string? json) =>
        EngineJson.Read(json, EngineJson.Default.Redirect) is { IsUsable: true } redirect ? redirect : null;

    /// <summary>host:port/database.</summary>
    public override string ToString() => $"{new PrimaryAddress(Host, Port).ToHostAndPort()}/{Database}";
}

internal enum RedirectState
{
    /// <summary>Announced. The proxies test it in a dry run, and the poolers keep their current target.</summary>
    Pending = 0,

    /// <summary>In effect. The poolers point to the target database.</summary>
    Active,
}
