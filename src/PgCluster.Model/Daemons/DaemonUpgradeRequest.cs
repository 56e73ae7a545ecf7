namespace PgCluster;

/// <summary>The options of an in-place upgrade of daemons.</summary>
public sealed record DaemonUpgradeRequest
{
    /// <summary>The names of the daemons to upgrade; null for all.</summary>
    public IReadOnlyList<string>? Names { get; init => field = ValueList.Of(value); }

    /// <summary>How long the old process may keep its connections; null for its agent.drain_timeout.</summary>
    public TimeSpan? DrainTimeout { get; init; }

    /// <summary>The reason to record in the history.</summary>
    public string Why { get; init; } = "";

    /// <summary>The requesting user, as user@host.</summary>
    public string Actor { get; init; } = "";
}

/// <summary>The result of a dry run of a daemon's in-place upgrade.</summary>
/// <param name="Cluster">The cluster's name.</param>
/// <param name="Name">The daemon's name.</param>
/// <param name="Machine">The host that the daemon runs on.</param>
/// <param name="Succeeded">True when the successor could have replaced the daemon.</param>
/// <param name="Version">The version of the running daemon.</param>
/// <param name="NewVersion">The version of the successor; empty when it failed before reporting one.</param>
/// <param name="ElapsedMs">The duration of the dry run in milliseconds.</param>
/// <param name="Detail">The resources that the successor could inherit, or the cause of the failure.</param>
public sealed record DaemonRehearsal(
    string Cluster, string Name, string Machine, bool Succeeded, string Version, string NewVersion, double ElapsedMs, string Detail)
{
    /// <inheritdoc/>
    public override string ToString() => $"{Name}: {Detail}";
}
