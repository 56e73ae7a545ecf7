namespace PgCluster;

/// <summary>A client's session on a node.</summary>
public sealed record ClientSession : ServerSession;

/// <summary>A session whose open transaction would block the pause of a pooler.</summary>
public sealed record PauseBlocker : ServerSession;

/// <summary>A row of pg_stat_activity.</summary>
public abstract record ServerSession
{
    /// <summary>The node that the session is connected to.</summary>
    public required string Node { get; init; }

    /// <summary>The process id of the backend.</summary>
    public required int Pid { get; init; }

    /// <summary>The SQL role of the session.</summary>
    public string User { get; init; } = "";

    /// <summary>The database of the session.</summary>
    public string Database { get; init; } = "";

    /// <summary>The session's application_name.</summary>
    public string Application { get; init; } = "";

    /// <summary>The state column of pg_stat_activity.</summary>
    public string State { get; init; } = "";

    /// <summary>The age of the session in seconds. For a <see cref="PauseBlocker"/>, the age of its transaction.</summary>
    public double AgeSeconds { get; init; }

    /// <inheritdoc/>
    public sealed override string ToString() => $"pid {Pid} on {Node}";
}
