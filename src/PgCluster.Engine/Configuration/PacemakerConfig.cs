namespace PgCluster.Engine.Configuration;

/// <summary>How an agent queries Pacemaker, if that is the cluster manager.</summary>
internal sealed record PacemakerConfig
{
    /// <summary>The PostgreSQL primitive or clone resource; empty if Pacemaker runs only one.</summary>
    public string Resource { get; init; } = "";

    /// <summary>The interval between reads of the CIB, in addition to those that a change triggers.</summary>
    public TimeSpan PollInterval { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>Timeout of one query.</summary>
    public TimeSpan QueryTimeout { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>Timeout of one Pacemaker command, excluding the transition that it triggers.</summary>
    public TimeSpan CommandTimeout { get; init; } = TimeSpan.FromSeconds(20);

    /// <summary>XPath of the node that is the primary; empty for the status that the resource agent gives it.</summary>
    public string PrimaryXpath { get; init; } = "";

    /// <summary>XPath of the node that is the synchronous standby; empty for the status that the resource agent gives it.</summary>
    public string SynchronousXpath { get; init; } = "";

    /// <summary>
    /// True when an agent may remove a former primary's lock file and have Pacemaker start it, once the current primary is proven to have
    /// all of its WAL.
    /// </summary>
    public bool ClearLockFile { get; init; } = true;
}
