namespace PgCluster.Engine.Ports;

/// <summary>
/// The software watchdog, which kills this node's server when the agent cannot stop it. It is a separate process, so it keeps running when
/// the agent dies or freezes.
/// </summary>
internal interface ISoftwareWatchdog
{
    /// <summary>True while a deadline is set, including one set by a previous agent.</summary>
    bool IsArmed { get; }

    /// <summary>
    /// The time until the deadline, which is negative once it has passed; null for none. Unlike <see cref="IsArmed"/>, it includes the
    /// deadline of a watchdog that died before this agent started, and left its server running.
    /// </summary>
    TimeSpan? UntilDeadline { get; }

    /// <summary>True while a watchdog runs that obeys <see cref="FreezeAfter"/>. One from an older version does not.</summary>
    bool CanFreeze { get; }

    /// <summary>A text for the next agent process, which lasts as long as the watchdog runs; empty for none.</summary>
    string Note { get; set; }

    /// <summary>Starts the watchdog if it is not running. Called before each leader term, and regularly during it.</summary>
    /// <exception cref="PgClusterException">
    /// <see cref="Reason.MissingProgram"/>: it cannot be started. <see cref="Reason.NotSupportedHere"/>: the required watchdog device is
    /// unusable. In both cases this node must not be the leader.
    /// </exception>
    Task EnsureAsync(CancellationToken cancellationToken);

    /// <summary>Returns when the watchdog has found this postmaster by its own search, or the postmaster has exited.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.NotSupportedHere"/>: it would not fence this server.</exception>
    Task ConfirmAsync(int postmaster, CancellationToken cancellationToken);

    /// <summary>
    /// Sets the deadline at which all server processes are killed, unless it is set again or <see cref="Disarm"/> is called first.
    /// </summary>
    /// <param name="fromNow">The time from now. The watchdog's clock keeps running while the machine is suspended.</param>
    void Arm(TimeSpan fromNow);

    /// <summary>
    /// Sets the time at which all server processes are frozen (SIGSTOP). A later time, or null for none, lets a frozen server continue. It
    /// has an effect only while the watchdog is armed.
    /// </summary>
    void FreezeAfter(TimeSpan? fromNow);

    /// <summary>Clears the deadline of <see cref="Arm"/>.</summary>
    void Disarm();
}
