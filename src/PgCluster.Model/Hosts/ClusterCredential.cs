namespace PgCluster;

/// <summary>A directory that <c>Export-PgClusterCredential</c> has written.</summary>
/// <param name="Cluster">The cluster's name.</param>
/// <param name="Name">The name in the certificates.</param>
/// <param name="Role">What the holder may do.</param>
/// <param name="ConfigFile">The directory's configuration file, for <c>Connect-PgCluster</c>.</param>
/// <param name="ExpiresAt">The end of the certificates' validity.</param>
public sealed record ClusterCredential(string Cluster, string Name, CredentialRole Role, string ConfigFile, DateTimeOffset ExpiresAt)
{
    /// <inheritdoc/>
    public override string ToString() => $"{Name} ({Role})";
}

/// <summary>The privileges of a credential, on the agents and in etcd.</summary>
public enum CredentialRole
{
    /// <summary>Reads the status and the history, and runs the checks.</summary>
    Reader = 0,

    /// <summary>A reader that also votes on the health of nodes, under its own name.</summary>
    Observer,

    /// <summary>A reader that also reads the logins for its own pooler, and reports that pooler's state.</summary>
    Proxy,

    /// <summary>Has full control of the cluster.</summary>
    Operator,
}
