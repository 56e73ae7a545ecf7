namespace PgCluster.Cmdlets;

/// <summary>Identifies the cluster of an object or a session. Only the name is known for a deserialized object.</summary>
/// <param name="Name">The cluster's name, which another cluster can have too.</param>
/// <param name="ConfigFile">The full path of its configuration file.</param>
/// <param name="Addresses">The addresses at which its state is stored.</param>
internal sealed record ClusterOrigin(string Name, string? ConfigFile = null, IReadOnlyList<string>? Addresses = null)
{
    /// <summary>Compares the names, and the most specific other fact that both origins have.</summary>
    public bool Matches(ClusterOrigin other) => Name.Equals(other.Name, StringComparison.OrdinalIgnoreCase)
        && (Addresses is not null && other.Addresses is not null
            ? Addresses.Intersect(other.Addresses, StringComparer.OrdinalIgnoreCase).Any()
            : ConfigFile is null || other.ConfigFile is null || ConfigFile == other.ConfigFile);

    public override string ToString() => (ConfigFile ?? (Addresses is [var first, ..] ? first : null)) is { } place
        ? $"'{Name}' ({place})"
        : $"'{Name}'";
}
