namespace PgCluster.Engine.Configuration;

/// <summary>The leader's lease: how soon the loss of a node is noticed.</summary>
internal sealed record LeaderConfig
{
    /// <summary>Length of the lease: how long after a leader's host is gone somebody else may take over.</summary>
    public TimeSpan Ttl { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>
    /// True when a leader that has lost etcd goes on for as long as every other node's agent vouches that it knows no other leader.
    /// </summary>
    public bool Failsafe { get; init; }

    /// <summary>
    /// Length of the lease that the standbys grant; zero for none. See <see cref="Engine.Leadership.StandbyLeaseTiming"/>.
    /// </summary>
    public TimeSpan StandbyLease { get; init; }

    /// <summary>Whether a watchdog device resets the machine of a leader that nothing else can stop in time.</summary>
    public WatchdogMode Watchdog { get; init; } = WatchdogMode.Off;

    /// <summary>The watchdog device.</summary>
    public string WatchdogDevice { get; init; } = "/dev/watchdog";
}

/// <summary>Whether a hardware watchdog resets the machine of a leader that nothing else can stop in time.</summary>
internal enum WatchdogMode
{
    /// <summary>No device is touched.</summary>
    Off = 0,

    /// <summary>The device is used where it can be.</summary>
    Automatic,

    /// <summary>A node whose device cannot be used does not lead.</summary>
    Required,
}
