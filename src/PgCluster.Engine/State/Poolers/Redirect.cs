using System.Text.Json;
using System.Text.Json.Serialization;
using PgCluster.Engine.Configuration;

namespace PgCluster.Engine.State;

/// <summary>
/// Another database that the cluster's clients move to, as one record in the store. It goes from Pending to Active by compare-and-put only,
/// after the pointer in the source database was flipped; without it poolers follow the primary.
/// </summary>
/// <param name="RunId">The switchover.</param>
/// <param name="State">How far it is.</param>
/// <param name="Host">Host of the other database, as the poolers reach it.</param>
/// <param name="Port">Its TCP port.</param>
/// <param name="Database">The other database's name.</param>
/// <param name="SourceDatabase">The database of this cluster that its clients leave.</param>
internal sealed record Redirect(Guid RunId, RedirectState State, string Host, int Port, string Database, string SourceDatabase)
{
    /// <summary>
    /// True when the other database is on this cluster: poolers lead to whoever is the primary, not to the host and port.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool InCluster { get; init; }

    /// <summary>The system identifier of the other database's server; null when it could not be read, and from earlier versions.</summary>
    public string? SystemIdentifier { get; init; }

    /// <summary>
    /// The servers of another cluster as host:port,host:port: host and port are kept at its primary. Null for one address.
    /// </summary>
    public string? Servers { get; init; }

    /// <summary>True while the primary's agent finds no primary among <see cref="Servers"/>.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool NoPrimary { get; init; }

    /// <summary>
    /// Where an earlier switchover had led the clients: in force while this one is pending, and again after its way back.
    /// </summary>
    public Redirect? Before { get; init; }

    /// <summary>What poolers go by now; null for the primary's configured database.</summary>
    internal Redirect? InForce => State == RedirectState.Active ? this : Before;

    /// <summary>True when poolers lead to a server that is not of this cluster.</summary>
    internal bool LeadsAway => InForce is { InCluster: false };

    /// <summary>Where poolers lead while it is in force.</summary>
    internal PoolerTarget Target => new(new PrimaryAddress(Host, Port), Database, Database == SourceDatabase ? null : SourceDatabase);

    /// <summary>False for a record that no pooler could follow.</summary>
    internal bool IsUsable =>
        PrimaryAddress.TryParse(Host is null ? null : new PrimaryAddress(Host, Port).ToHostAndPort(), out _)
        && !string.IsNullOrEmpty(Database) && !string.IsNullOrEmpty(SourceDatabase) && Before is not { IsUsable: false };

    /// <summary>Where it leads when these of its servers take writes: it leaves one that does not, for the only one that does.</summary>
    internal Redirect AtPrimary(IReadOnlyList<PrimaryAddress> writable) =>
        writable.Contains(Target.Address) ? this with { NoPrimary = false }
        : writable is [var only] ? this with { Host = only.Host, Port = only.Port, NoPrimary = false }
        : this with { NoPrimary = true };

    /// <summary>The node that has its address; null when none has.</summary>
    internal NodeConfig? NodeAt(IEnumerable<NodeConfig> nodes) =>
        nodes.FirstOrDefault(n => n.Port == Port && string.Equals(n.Host, Host, StringComparison.OrdinalIgnoreCase));

    /// <summary>As JSON, as it stands in the store.</summary>
    public string ToJson() => JsonSerializer.Serialize(this, EngineJson.Default.Redirect);

    /// <summary>Reads <see cref="ToJson"/>'s text; null when it is not that.</summary>
    public static Redirect? FromJson(string? json) =>
        EngineJson.Read(json, EngineJson.Default.Redirect) is { IsUsable: true } redirect ? redirect : null;

    /// <summary>host:port/database.</summary>
    public override string ToString() => $"{new PrimaryAddress(Host, Port).ToHostAndPort()}/{Database}";
}

/// <summary>How far the clients' way to another database has come.</summary>
internal enum RedirectState
{
    /// <summary>Announced: poolers rehearse it and go on following the primary.</summary>
    Pending = 0,

    /// <summary>In force: poolers lead to the other database.</summary>
    Active,
}
