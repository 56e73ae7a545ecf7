namespace PgCluster;

/// <summary>The options for adopting a running cluster or creating a new one.</summary>
public sealed record InitializeRequest
{
    /// <summary>True to create a new cluster; false to adopt a primary and its streaming standbys.</summary>
    public bool New { get; init; }

    /// <summary>
    /// True to adopt the servers in place of those that etcd has on record, because a restore or pg_upgrade has given them a new system
    /// identifier. It cannot be combined with <see cref="New"/>.
    /// </summary>
    public bool Replace { get; init; }

    /// <summary>
    /// True to adopt a cluster that Patroni manages, with its settings, tags, slots and synchronous mode. It cannot be combined with
    /// <see cref="New"/> or <see cref="Replace"/>.
    /// </summary>
    public bool FromPatroni { get; init; }

    /// <summary>The first primary of a new cluster; empty for the node with the highest weight.</summary>
    public string Primary { get; init; } = "";

    /// <summary>
    /// The locale of a new cluster, passed to initdb. The default sorts by code point, which gives the same order on every host and with
    /// every version of the C library.
    /// </summary>
    public string Locale { get; init; } = "C.UTF-8";

    /// <summary>The encoding of a new cluster, passed to initdb.</summary>
    public string Encoding { get; init; } = "UTF8";

    /// <summary>
    /// For a new cluster, the timeout for initdb, and again for the standbys to start streaming. With <see cref="FromPatroni"/>, the time
    /// that the operator has to stop Patroni.
    /// </summary>
    public TimeSpan Timeout { get; init; } = TimeSpan.FromMinutes(10);

    /// <summary>The reason to record in the history.</summary>
    public string Why { get; init; } = "";

    /// <summary>The requesting user, as user@host.</summary>
    public string Actor { get; init; } = "";
}
