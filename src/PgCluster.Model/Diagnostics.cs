namespace PgCluster;

/// <summary>What became of the test message that one agent sent to one receiver.</summary>
/// <param name="Cluster">The cluster's name.</param>
/// <param name="Node">The node whose agent sent it.</param>
/// <param name="Name">The receiver's name in <c>[[notifications]]</c>.</param>
/// <param name="Delivered">True when the receiver took it.</param>
/// <param name="Error">Why it did not; null when it did.</param>
public sealed record NotificationResult(string Cluster, string Node, string Name, bool Delivered, string? Error);

/// <summary>Who wrote a line of a log.</summary>
public enum LogSource
{
    /// <summary>The node's agent.</summary>
    Agent,

    /// <summary>The node's PostgreSQL.</summary>
    Postgres,
}

/// <summary>One line of <c>Get-PgClusterLog</c>.</summary>
/// <param name="Cluster">The cluster's name.</param>
/// <param name="Node">Where it was written.</param>
/// <param name="Time">When, by that host's clock.</param>
/// <param name="Source">Who wrote it.</param>
/// <param name="Level">As its writer calls it: Information or Warning, LOG or FATAL.</param>
/// <param name="Message">The text, cut off where a secret or a user's data could begin.</param>
public sealed record ClusterLogEntry(string Cluster, string Node, DateTimeOffset Time, LogSource Source, string Level, string Message);

/// <summary>One certificate of <c>New-PgClusterCertificate</c>.</summary>
/// <param name="Name">Whose it is.</param>
/// <param name="Role">What it may do: Member, Operator or Reader.</param>
/// <param name="Hosts">The names and addresses at which it may serve.</param>
/// <param name="Path">The folder with its ca.pem, host.pem and host.key.</param>
/// <param name="ExpiresAt">When it ends.</param>
/// <param name="IsNew">False for one that was there already, and was kept.</param>
public sealed record ClusterCertificate(
    string Name, string Role, IReadOnlyList<string> Hosts, string Path, DateTimeOffset ExpiresAt, bool IsNew)
{
    /// <summary>The names and addresses at which it may serve.</summary>
    public IReadOnlyList<string> Hosts { get; init => field = Indexable.Of(value); } = Indexable.Of(Hosts);
}
