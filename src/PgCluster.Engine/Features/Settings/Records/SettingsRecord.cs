using System.Text.Json.Serialization;

namespace PgCluster.Engine.Features.Settings;

/// <summary>The desired settings, pg_hba.conf rules and user name maps of a cluster.</summary>
/// <remarks>
/// Version 0.4.0 omits the maps when it rewrites this record. The accepted maps therefore have a copy in <see cref="StoreKeys.UserMaps"/>,
/// which that version does not touch.
/// </remarks>
/// <param name="Current">The accepted revision.</param>
/// <param name="LastNumber">The highest revision number that was used, also by a rollout that failed.</param>
internal sealed record SettingsRecord(SettingsRevision Current, long LastNumber) : IKeyedRecord
{
    public static SettingsRecord Empty { get; } = new(new(0), 0);

    /// <summary>The revision that is being tried; null when there is none.</summary>
    public SettingsRollout? Rollout { get; init; }

    /// <exception cref="PgClusterException"><see cref="Reason.NotSupportedHere"/>: the key cannot be parsed.</exception>
    public static SettingsRecord? Read(StoreEntry? entry) => EngineJson.ReadOrRefuse(entry, EngineJson.Default.SettingsRecord);

    /// <summary>The record with the maps that an older version has omitted.</summary>
    /// <param name="maps">The key <see cref="StoreKeys.UserMaps"/>.</param>
    /// <exception cref="PgClusterException"><see cref="Reason.NotSupportedHere"/>: a key cannot be parsed.</exception>
    public static SettingsRecord? Read(StoreEntry? entry, StoreEntry? maps)
    {
        var record = Read(entry);

        // A copy that was written before the record's key was created belongs to a record that has been deleted.
        var isCopyOfRecord = maps?.ModRevision >= entry?.CreateRevision;
        if (record is not { Current.UserMaps: null } || !isCopyOfRecord)
        {
            return record;
        }

        var accepted = EngineJson.ReadOrRefuse(maps, EngineJson.Default.UserMaps);
        var rollout = record.Rollout;
        if (rollout is { Revision.UserMaps: null })
        {
            rollout = rollout with { Revision = rollout.Revision with { UserMaps = accepted } };
        }

        return record with { Current = record.Current with { UserMaps = accepted }, Rollout = rollout };
    }

    /// <summary>A rollout counts only while its operation holds the lock, so the nodes revert when the operation dies.</summary>
    public SettingsRevision For(string node, StoreLockState? clusterLock) =>
        Rollout is { } rollout && rollout.LockRevision == clusterLock?.CreateRevision && rollout.Nodes.Contains(node)
            ? rollout.Revision
            : Current;

    public static string Key => StoreKeys.Settings;
}

/// <param name="Nodes">The nodes that the rollout has reached.</param>
/// <param name="LockRevision">The create revision of the operation's lock.</param>
internal sealed record SettingsRollout(SettingsRevision Revision, IReadOnlyList<string> Nodes, long LockRevision);

/// <summary>One version of the desired state. Revision 0 manages nothing.</summary>
internal sealed record SettingsRevision(long Number) : IJsonRecord
{
    /// <summary>Null while the cluster does not manage settings.</summary>
    public SettingValues? Settings { get; init; }

    /// <summary>Null while the cluster does not manage pg_hba.conf.</summary>
    public AccessRules? Access { get; init; }

    /// <summary>Null while the cluster does not manage pg_ident.conf.</summary>
    public UserMaps? UserMaps { get; init; }

    /// <summary>
    /// In the history: the masked values and rules that are the same as in the previous revision. Version 0.2.0 lists none.
    /// </summary>
    public IReadOnlyList<string>? KeptSecrets { get; init; }
}

/// <summary>Values by lower-case setting name.</summary>
/// <param name="Cluster">The values for all nodes.</param>
/// <param name="Nodes">The values for single nodes, which overrule those for all nodes.</param>
internal sealed record SettingValues(
    IReadOnlyDictionary<string, string> Cluster, IReadOnlyDictionary<string, IReadOnlyDictionary<string, string>> Nodes)
{
    /// <summary>The scope of the values for all nodes.</summary>
    public const string AllNodes = "";

    public static SettingValues Empty { get; } = Of([]);

    public static SettingValues Of(IEnumerable<(string Scope, string Name, string Value)> entries)
    {
        var scopes = entries.ToLookup(entry => entry.Scope);
        return new(Sorted(AllNodes), scopes.Select(s => s.Key).Where(s => s != AllNodes).Order(StringComparer.Ordinal)
            .ToDictionary(node => node, Sorted));

        IReadOnlyDictionary<string, string> Sorted(string scope) =>
            scopes[scope].OrderBy(entry => entry.Name, StringComparer.Ordinal).ToDictionary(entry => entry.Name, entry => entry.Value);
    }

    public IEnumerable<(string Scope, string Name, string Value)> Entries() =>
        Nodes.Prepend(new(AllNodes, Cluster)).SelectMany(scope => scope.Value.Select(entry => (scope.Key, entry.Key, entry.Value)));

    public string? Find(string scope, string name) =>
        (scope == AllNodes ? Cluster : Nodes.GetValueOrDefault(scope))?.GetValueOrDefault(name);

    /// <summary>Sets one value. A null value removes it.</summary>
    public SettingValues With(string scope, string name, string? value)
    {
        var others = Entries().Where(entry => (entry.Scope, entry.Name) != (scope, name));
        return Of(value is null ? others : others.Append((scope, name, value)));
    }

    /// <summary>The values that apply to a node.</summary>
    public IReadOnlyDictionary<string, string> For(string node) => Entries().Where(entry => entry.Scope is AllNodes || entry.Scope == node)
        .Select(entry => entry.Name).Distinct().ToDictionary(name => name, name => Find(node, name) ?? Cluster[name]);
}

/// <summary>The managed rules of pg_hba.conf, and how the generated rules authenticate.</summary>
/// <param name="Revision">The revision that last changed them. Other revisions leave pg_hba.conf alone.</param>
internal sealed record AccessRules(
    long Revision, IReadOnlyList<string> Rules, MemberLogin Agents, MemberLogin Replication, MemberLogin Poolers)
{
    /// <summary>
    /// True when the poolers are known to pass the rules that follow a rejection of all roles. Version 0.2.0 exempted them from those.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsOrderVerified { get; init; }

    /// <summary>The same for the rejections of one connection type, such as hostnossl, from which version 0.3.0 exempted them.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsEncryptionVerified { get; init; }
}

/// <summary>The managed lines of pg_ident.conf.</summary>
/// <param name="Revision">The revision that last changed them. Other revisions leave pg_ident.conf alone.</param>
internal sealed record UserMaps(long Revision, IReadOnlyList<string> Lines) : IJsonRecord;

/// <param name="Type">The connection type, such as hostssl.</param>
/// <param name="Method">The authentication method, with its options.</param>
internal sealed record MemberLogin(string Type, string Method);
