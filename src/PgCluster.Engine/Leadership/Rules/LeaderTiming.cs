namespace PgCluster.Engine.Leadership;

/// <summary>
/// The deadlines of a leader that cannot renew its lease, measured from the moment it sent its last renewal. etcd measures from the
/// arrival of that renewal, so it cannot grant the lease to another node before <see cref="TimeToLive"/> has passed:
/// <code>
/// renewal sent                          StopAfter      KillAfter      TimeToLive
///     |------------ serves --------------->|-- stops ---->|-- margin ---->| others may be elected
/// </code>
/// The margin covers clock drift within one lease, and the time that a kill takes.
/// </summary>
/// <param name="TimeToLive">Length of the lease.</param>
internal sealed record LeaderTiming(TimeSpan TimeToLive)
{
    private static readonly TimeSpan Minimum = TimeSpan.FromMilliseconds(300);

    /// <summary>Time between the kill and the earliest election of another leader: a twentieth of the lease, at least 300 ms.</summary>
    public TimeSpan SafetyMargin => Longer(TimeToLive / 20, Minimum);

    /// <summary>Time allowed for a clean shutdown before the server is killed: a tenth of the lease, at least 300 ms.</summary>
    public TimeSpan CleanStopTimeout => Longer(TimeToLive / 10, Minimum);

    /// <summary>Time between two heartbeats of a leader.</summary>
    public TimeSpan HeartbeatInterval => TimeToLive / 6;

    /// <summary>Time without a heartbeat after which other nodes suspect the leader: three fifths of the lease.</summary>
    public TimeSpan SuspectAfter => TimeToLive * 3 / 5;

    /// <summary>Time after which the leader begins a clean shutdown of its server.</summary>
    public TimeSpan StopAfter => KillAfter - CleanStopTimeout;

    /// <summary>Time after which every process of the server is killed.</summary>
    public TimeSpan KillAfter => TimeToLive - SafetyMargin;

    private static TimeSpan Longer(TimeSpan one, TimeSpan other) => one > other ? one : other;
}
