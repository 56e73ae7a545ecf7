namespace PgCluster.Engine.Configuration;

/// <summary>How an agent monitors its server and reports its state.</summary>
internal sealed record AgentConfig
{
    /// <summary>The interval between probes of the server.</summary>
    public TimeSpan ProbeInterval { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>How long the published state outlives the agent.</summary>
    public TimeSpan StateTtl { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>True when an agent drains its node, even the primary, before it stops.</summary>
    public bool HandoverOnStop { get; init; }

    /// <summary>
    /// The directory through which a daemon passes its sockets and state to its successor. A reboot must empty its file system. Empty
    /// disables the handoff, so that a second daemon finds its address in use.
    /// </summary>
    public string HandoffDirectory { get; init; } = "";

    /// <summary>How long open streams continue in the old process after a handoff.</summary>
    public TimeSpan DrainTimeout { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>Time before a failed write of the primary's key is tried again.</summary>
    public TimeSpan KeyRetryInterval { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>Addresses and networks that may call at <c>nodes.pgcm</c>; empty for all.</summary>
    public ConfigList<string> PgcmClients { get; init; } = [];

    /// <summary>The program and arguments to run when the local server starts, stops or changes its role; empty for none.</summary>
    public ConfigList<string> Callback { get; init; } = [];
}
