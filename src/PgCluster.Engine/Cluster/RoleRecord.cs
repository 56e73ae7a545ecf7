namespace PgCluster.Engine.Cluster;

/// <summary>Value of <c>/roles</c>: which role each member has, as the leader decided last.</summary>
/// <param name="Primary">The leader that decided.</param>
/// <param name="Roles">Every member's role; a node that is not here has none yet, and is a spare.</param>
/// <param name="DecidedAt">When, by that leader's clock.</param>
internal sealed record RoleRecord(string Primary, IReadOnlyDictionary<string, MemberRole> Roles, DateTimeOffset DecidedAt) : IKeyedRecord
{
    public MemberRole Of(string node) => Roles.GetValueOrDefault(node);

    /// <summary>True when the record has this primary and exactly these roles.</summary>
    public bool Says(string primary, IReadOnlyDictionary<string, MemberRole> roles) =>
        Primary == primary && Roles.Count == roles.Count && roles.All(r => Roles.TryGetValue(r.Key, out var own) && own == r.Value);

    public static string Key => StoreKeys.Roles;

    /// <summary>Parses the output of ToJson; null for any other text.</summary>
    public static RoleRecord? FromJson(string? json) =>
        EngineJson.Read(json, EngineJson.Default.RoleRecord) is { Roles: not null } read ? read : null;
}
