namespace PgCluster;

/// <summary>A line of a user name map in pg_ident.conf. The fields keep their double quotes.</summary>
public sealed record ClusterUserMap
{
    /// <summary>The cluster's name.</summary>
    public required string Cluster { get; init; }

    /// <summary>The name that a rule of pg_hba.conf gives in its option map.</summary>
    public required string Map { get; init; }

    /// <summary>The authenticated name, such as a Kerberos principal; a regular expression if it begins with a slash.</summary>
    public required string SystemUser { get; init; }

    /// <summary>The role as which that user may log in.</summary>
    public required string DatabaseUser { get; init; }

    /// <inheritdoc/>
    public override string ToString() => $"{Map} {SystemUser} {DatabaseUser}";
}
