using System.Globalization;

namespace PgCluster;

/// <summary>The timeouts and advisory lock keys of a database move. All participants must use the same values.</summary>
public sealed record SwitchoverLimits
{
    /// <summary>
    /// How long the cutover waits for checked-out connections. On expiry, the final sync fails and the source stays active.
    /// </summary>
    public TimeSpan LockTimeout { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>
    /// How long the cutover transaction may be idle while applications wait. The server then terminates it, and the applications continue.
    /// </summary>
    public TimeSpan IdleInTransactionTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>The lock_timeout outside the cutover, and the timeout of the move's short steps.</summary>
    public TimeSpan GuardLockTimeout { get; init; } = TimeSpan.FromSeconds(60);

    /// <summary>The idle_in_transaction_session_timeout outside the cutover.</summary>
    public TimeSpan GuardIdleTimeout { get; init; } = TimeSpan.FromSeconds(60);

    /// <summary>How long the leader waits for participants to announce themselves after a reset.</summary>
    public TimeSpan HelloWindow { get; init; } = TimeSpan.FromSeconds(3);

    /// <summary>How long a reset may receive no message before it fails for lack of a leader.</summary>
    public TimeSpan ResetTimeout { get; init; } = TimeSpan.FromSeconds(15);

    /// <summary>How long an application may take to pause.</summary>
    public TimeSpan PauseTimeout { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>
    /// How long a participant waits for a message from the leader during a run before it resumes its application and cancels.
    /// </summary>
    public TimeSpan LeaderTimeout { get; init; } = TimeSpan.FromSeconds(15);

    /// <summary>The interval at which the message log is read when no notification arrives.</summary>
    public TimeSpan PollInterval { get; init; } = TimeSpan.FromSeconds(1) / 3;

    /// <summary>The minimum time between two status messages.</summary>
    public TimeSpan StatusInterval { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>How long an application's checkout of a connection waits during the cutover.</summary>
    public TimeSpan GateTimeout { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>The maximum number of log rows in one read.</summary>
    public int LogBatch { get; init; } = 100;

    /// <summary>
    /// The advisory lock key for schema migrations. A migration holds it exclusively, and every step of a move holds it shared.
    /// </summary>
    public long MigrationLock { get; init; } = 4919;

    /// <summary>
    /// The application's advisory lock key. Every checked-out connection holds it shared, and the cutover holds it exclusively.
    /// </summary>
    public long GlobalLock { get; init; } = 4369;

    /// <summary>The advisory lock key of the participant that runs the move.</summary>
    public long ExecutorLock { get; init; } = 4370;

    /// <summary>The interval at which an otherwise idle leader sends a heartbeat.</summary>
    public TimeSpan Heartbeat => LeaderTimeout / 3;

    /// <summary>Checks that the limits are valid and consistent.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.InvalidConfiguration"/>, naming the options and their values.</exception>
    public void Validate()
    {
        (string Name, TimeSpan Value)[] times =
        [
            (nameof(LockTimeout), LockTimeout), (nameof(IdleInTransactionTimeout), IdleInTransactionTimeout),
            (nameof(GuardLockTimeout), GuardLockTimeout),
            (nameof(GuardIdleTimeout), GuardIdleTimeout), (nameof(HelloWindow), HelloWindow), (nameof(ResetTimeout), ResetTimeout),
            (nameof(PauseTimeout), PauseTimeout), (nameof(LeaderTimeout), LeaderTimeout), (nameof(PollInterval), PollInterval),
            (nameof(StatusInterval), StatusInterval), (nameof(GateTimeout), GateTimeout),
        ];
        foreach (var (name, value) in times)
        {
            // The server rounds less than a millisecond to 0, which means no timeout.
            if (value < TimeSpan.FromMilliseconds(1) || value > TimeSpan.FromDays(1))
            {
                throw Wrong($"{name} ({Text(value)}) must be from 0.001 s to one day");
            }
        }

        if (LogBatch is < 1 or > 10_000)
        {
            throw Wrong(string.Create(CultureInfo.InvariantCulture, $"{nameof(LogBatch)} ({LogBatch}) must be from 1 to 10000"));
        }

        Less(nameof(PollInterval), PollInterval, nameof(HelloWindow), HelloWindow, "otherwise participants respond too late");
        Less(nameof(HelloWindow), HelloWindow, nameof(ResetTimeout), ResetTimeout, "otherwise every reset times out");
        Less(
            nameof(PollInterval), PollInterval, nameof(LeaderTimeout), LeaderTimeout / 2, "otherwise a running leader times out",
            " / 2");
        Less(
            nameof(StatusInterval), StatusInterval, nameof(LeaderTimeout), LeaderTimeout / 2, "otherwise a running leader times out",
            " / 2");
        Less(
            $"{nameof(LockTimeout)} + {nameof(IdleInTransactionTimeout)}", LockTimeout + IdleInTransactionTimeout, nameof(GateTimeout),
            GateTimeout,
            "otherwise applications get errors during the final sync");
        Distinct(nameof(MigrationLock), MigrationLock, nameof(GlobalLock), GlobalLock);
        Distinct(nameof(MigrationLock), MigrationLock, nameof(ExecutorLock), ExecutorLock);
        Distinct(nameof(GlobalLock), GlobalLock, nameof(ExecutorLock), ExecutorLock);
    }

    private static void Less(string name, TimeSpan value, string otherName, TimeSpan other, string otherwise, string suffix = "")
    {
        if (value >= other)
        {
            throw Wrong($"{name} ({Text(value)}) must be less than {otherName}{suffix} ({Text(other)}), {otherwise}");
        }
    }

    private static void Distinct(string name, long value, string otherName, long other)
    {
        if (value == other)
        {
            throw Wrong(
                string.Create(CultureInfo.InvariantCulture, $"{name} ({value}) and {otherName} ({other}) must be different numbers"));
        }
    }

    private static string Text(TimeSpan value) => value.TotalSeconds.ToString("0.#######", CultureInfo.InvariantCulture) + " s";

    private static PgClusterException Wrong(string what) =>
        new(Reason.InvalidConfiguration, $"invalid limits for the database move: {what}");
}
