namespace PgCluster;

/// <summary>A process of <c>pgcluster supervise</c>, <c>proxy</c> or <c>observe</c>.</summary>
public sealed record ClusterDaemon
{
    /// <summary>The cluster's name.</summary>
    public required string Cluster { get; init; }

    /// <summary>The daemon's name: supervise-NODE, proxy-POOLER or observe-NAME. Its successor has the same name.</summary>
    public required string Name { get; init; }

    /// <summary>The host that the daemon runs on.</summary>
    public required string Machine { get; init; }

    /// <summary>The process id on that host.</summary>
    public required int Pid { get; init; }

    /// <summary>The process's start time in clock ticks since boot. It distinguishes processes that reuse a process id.</summary>
    public long StartTicks { get; init; }

    /// <summary>The daemon's state.</summary>
    public required DaemonState State { get; init; }

    /// <summary>The daemon's PgCluster version.</summary>
    public required string Version { get; init; }

    /// <summary>The path that the daemon was started from. Its successor is started from the same path.</summary>
    public required string Program { get; init; }

    /// <summary>When the daemon was started.</summary>
    public required DateTimeOffset StartedAt { get; init; }

    /// <summary>The purpose and address of each listening socket.</summary>
    public IReadOnlyList<string> Listeners { get; init => field = ValueList.Of(value); } = ValueList.Empty<string>();

    /// <summary>The number of client connections, updated every second.</summary>
    public int Connections { get; init; }

    /// <summary>The systemd unit that expects the daemon's readiness notification; null when there is none.</summary>
    public string? Unit { get; init; }

    /// <summary>True when an in-place upgrade is possible. False when <c>agent.handoff_directory</c> is empty.</summary>
    public bool CanBeFollowed { get; init; }

    /// <summary>The process id of the daemon that started this one as its successor; 0 when none did.</summary>
    public int StartedBy { get; init; }

    /// <summary>Milliseconds from the start of the handoff until the daemon was ready; null while it is not ready.</summary>
    public double? TakeoverMs { get; init; }

    /// <summary>When the remaining connections will be closed; null unless the daemon is draining.</summary>
    public DateTimeOffset? DrainEndsAt { get; init; }

    /// <summary>The reason why the daemon failed to start, or why its last command failed; null when there was no error.</summary>
    public string? Error { get; init; }

    /// <summary>True when both records describe the same process.</summary>
    public bool IsSameProcessAs(ClusterDaemon other)
    {
        ArgumentNullException.ThrowIfNull(other);
        return (Machine, Name, Pid, StartTicks) == (other.Machine, other.Name, other.Pid, other.StartTicks);
    }

    /// <summary>CLUSTER/NAME, which the cmdlets accept as a name.</summary>
    public override string ToString() => $"{Cluster}/{Name}";
}

/// <summary>The state of a daemon.</summary>
public enum DaemonState
{
    /// <summary>The daemon is starting, possibly as the successor of a running daemon.</summary>
    Starting = 0,

    /// <summary>The daemon is serving requests.</summary>
    Running,

    /// <summary>A successor serves new requests, and this daemon finishes those in progress.</summary>
    Draining,

    /// <summary>The daemon exited before it was ready. <see cref="ClusterDaemon.Error"/> has the cause.</summary>
    Failed,

    /// <summary>The daemon completed a dry run of the handoff and exited.</summary>
    Rehearsed,
}
