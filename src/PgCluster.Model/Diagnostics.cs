namespace PgCluster;

/// <summary>The result of the test notification that one agent sent to one receiver.</summary>
/// <param name="Cluster">The cluster's name.</param>
/// <param name="Node">The node whose agent sent it.</param>
/// <param name="Name">The receiver's name in <c>[[notifications]]</c>.</param>
/// <param name="Delivered">True when the receiver accepted the notification.</param>
/// <param name="Error">The cause of the failure; null when the notification was delivered.</param>
public sealed record NotificationResult(string Cluster, string Node, string Name, bool Delivered, string? Error)
{
    /// <inheritdoc/>
    public override string ToString() => $"{Node} to {Name}: {Error ?? "delivered"}";
}

/// <summary>The program that wrote a log line.</summary>
public enum LogSource
{
    /// <summary>The node's agent.</summary>
    Agent,

    /// <summary>The node's PostgreSQL.</summary>
    Postgres,
}

/// <summary>One line of <c>Get-PgClusterLog</c>.</summary>
/// <param name="Cluster">The cluster's name.</param>
/// <param name="Node">The node that logged the line.</param>
/// <param name="Time">The time, by that host's clock.</param>
/// <param name="Source">The program that wrote the line.</param>
/// <param name="Level">The severity in that program's terms, such as Information, Warning, LOG or FATAL.</param>
/// <param name="Message">The text, truncated where a secret or user data could begin.</param>
public sealed record ClusterLogEntry(string Cluster, string Node, DateTimeOffset Time, LogSource Source, string Level, string Message)
{
    /// <inheritdoc/>
    public override string ToString() => $"{Time:u} {Node} {Level}: {Message}";
}

/// <summary>One certificate of <c>New-PgClusterCertificate</c>.</summary>
/// <param name="Name">The name of the host or user that the certificate identifies.</param>
/// <param name="Role">The certificate role: Member, Operator or Reader.</param>
/// <param name="Hosts">The host names and addresses for which the certificate is valid.</param>
/// <param name="Path">The directory that contains ca.pem, host.pem and host.key.</param>
/// <param name="ExpiresAt">When the certificate expires.</param>
/// <param name="IsNew">False when an existing certificate was kept.</param>
public sealed record ClusterCertificate(
    string Name, string Role, IReadOnlyList<string> Hosts, string Path, DateTimeOffset ExpiresAt, bool IsNew)
{
    /// <summary>The host names and addresses for which the certificate is valid.</summary>
    public IReadOnlyList<string> Hosts { get; init => field = ValueList.Of(value); } = ValueList.Of(Hosts);

    /// <inheritdoc/>
    public override string ToString() => Path;
}
