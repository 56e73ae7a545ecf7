namespace PgCluster;

/// <summary>The options for adding a standby to a cluster.</summary>
public sealed record AddNodeRequest
{
    /// <summary>The node's name.</summary>
    public required string Name { get; init; }

    /// <summary>The server's host name or address, as the other nodes and the poolers reach it.</summary>
    public required string Host { get; init; }

    /// <summary>The server's TCP port.</summary>
    public int Port { get; init; } = 5432;

    /// <summary>The data directory on the node. It must be missing, empty, or belong to this cluster.</summary>
    public required string DataDirectory { get; init; }

    /// <summary>The host:port of the agent's gRPC API.</summary>
    public required string Agent { get; init; }

    /// <summary>The host:port of the agent's health and metrics endpoints.</summary>
    public required string Http { get; init; }

    /// <summary>The file that receives the server's output; empty for the default of nodes.log_file.</summary>
    public string LogFile { get; init; } = "";

    /// <summary>The node's site; null in a cluster with one site.</summary>
    public string? Site { get; init; }

    /// <summary>Rack or zone.</summary>
    public string FailureDomain { get; init; } = "";

    /// <summary>The preference among equal candidates. A higher weight is preferred.</summary>
    public int Weight { get; init; }

    /// <summary>True when the node must never be promoted.</summary>
    public bool NoFailover { get; init; }

    /// <summary>True to give an existing node these addresses, after its host was replaced.</summary>
    internal bool Relocates { get; init; }

    /// <summary>False to return as soon as the other agents know the node, without waiting until it streams.</summary>
    public bool Wait { get; init; } = true;

    /// <summary>How long to wait until the node streams.</summary>
    public TimeSpan Timeout { get; init; } = TimeSpan.FromHours(1);

    /// <summary>The reason to record in the history.</summary>
    public string Why { get; init; } = "";

    /// <summary>The requesting user, as user@host.</summary>
    public string Actor { get; init; } = "";
}

/// <summary>The node settings to change. A null property leaves its setting unchanged.</summary>
public sealed record SetNodeRequest : INodeAttributes
{
    /// <summary>The node's name.</summary>
    public required string Name { get; init; }

    /// <summary>The node's site.</summary>
    public string? Site { get; init; }

    /// <summary>Rack or zone; empty for none.</summary>
    public string? FailureDomain { get; init; }

    /// <summary>The preference among equal candidates. A higher weight is preferred. It may be negative.</summary>
    public int? Weight { get; init; }

    /// <summary>True when the node must never be promoted.</summary>
    public bool? NoFailover { get; init; }

    /// <summary>True when the node must never be a synchronous standby.</summary>
    public bool? NoSync { get; init; }

    /// <summary>The priority as a synchronous standby, from 0. A higher priority is preferred.</summary>
    public int? SyncPriority { get; init; }

    /// <summary>The nodes to stream from instead of the primary, in order of preference; empty for the primary.</summary>
    public IReadOnlyList<string>? ReplicateFrom { get; init; }

    /// <summary>True when other nodes take their base backups from this standby.</summary>
    public bool? CloneFrom { get; init; }

    /// <summary>True when this standby serves no load-balanced reads.</summary>
    public bool? NoLoadBalance { get; init; }

    /// <summary>The labels that replace the node's, each in the form name=value.</summary>
    public IReadOnlyList<string>? Tags { get; init; }

    /// <summary>The reason to record in the history.</summary>
    public string Why { get; init; } = "";

    /// <summary>The requesting user, as user@host.</summary>
    public string Actor { get; init; } = "";
}

/// <summary>The options for removing a standby from a cluster.</summary>
public sealed record RemoveNodeRequest
{
    /// <summary>The node's name.</summary>
    public required string Name { get; init; }

    /// <summary>True to stop the node's PostgreSQL. Otherwise it keeps running, unmanaged.</summary>
    public bool StopServer { get; init; }

    /// <summary>The reason to record in the history.</summary>
    public string Why { get; init; } = "";

    /// <summary>The requesting user, as user@host.</summary>
    public string Actor { get; init; } = "";
}
