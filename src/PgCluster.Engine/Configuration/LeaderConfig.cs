namespace PgCluster.Engine.Configuration;

/// <summary>The leader's lease: how soon the loss of a node is noticed.</summary>
internal sealed record LeaderConfig
{
    /// <summary>The length of the lease, after which another node may replace a lost leader.</summary>
    public TimeSpan Ttl { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>True when a leader continues without etcd as long as every other agent confirms that it knows no other leader.</summary>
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

    /// <summary>A node whose device is unusable cannot become the leader.</summary>
    Required,
}
