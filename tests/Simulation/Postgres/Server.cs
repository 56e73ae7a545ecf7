namespace PgCluster.Tests.Simulation.Postgres;

/// <summary>What a run learns of the servers' commits.</summary>
internal interface ICommitObserver
{
    void Opened(Server primary);

    void Acknowledged(Server primary, WalRecord commit);

    /// <summary>An agent has replaced the WAL of a data directory by that of its upstream.</summary>
    void Discarded(Server server, WalRecord wal, Server upstream);
}

/// <summary>PostgreSQL on one host: its disk, its postmaster if one runs, and how well it works.</summary>
/// <param name="all">The servers of the run, by host name.</param>
internal sealed class Server(Host host, IReadOnlyDictionary<string, Server> all, ICommitObserver? observer)
{
    public const int Port = 5432;

    private Postmaster? _postmaster;
    private int _lastPid = 100;

    public Host Host => host;

    public string Name => host.Name;

    public World World => host.World;

    public ICommitObserver? Observer => observer;

    public Disk Disk { get; } = new(host.World);

    public DataFiles Files => Disk.Files ?? throw new InvalidOperationException($"{Name} has no data directory");

    public Postmaster? Postmaster => _postmaster is { Process.IsAlive: true } ? _postmaster : null;

    /// <summary>How much longer than usual pg_upgrade takes.</summary>
    public TimeSpan UpgradeTime { get; set; }

    public bool AcceptsWrites => Postmaster is { Phase: Phase.Primary, Process.IsRunning: true };

    /// <summary>How long the next crash recovery takes. One that is aborted begins again.</summary>
    public TimeSpan RecoveryTime { get; set; }

    /// <summary>How much longer a promotion takes, as when WAL has yet to be replayed.</summary>
    public TimeSpan PromotionTime { get; set; }

    /// <summary>The longest time that a statement, the replay of a record or a checkpoint takes beyond the usual.</summary>
    public TimeSpan Slowness { get; set; }

    /// <summary>True while postgresql.conf has a syntax error: a reload changes nothing, and a start fails.</summary>
    public bool HasConfigurationError { get; set; }

    /// <summary>A major version whose server exits at its start; null for none.</summary>
    public int? BrokenVersion { get; set; }

    /// <summary>False for synchronous_commit = local.</summary>
    public bool CommitsWait { get; set; } = true;

    /// <summary>wal_retrieve_retry_interval.</summary>
    public TimeSpan RetryInterval { get; init; } = Seconds(5);

    /// <summary>wal_sender_timeout and wal_receiver_timeout.</summary>
    public TimeSpan ReplicationTimeout { get; init; } = Seconds(60);

    /// <summary>How long its upstream holds WAL back. That WAL is lost with the upstream.</summary>
    public TimeSpan Lag { get; set; }

    /// <summary>Changes whenever a postmaster starts.</summary>
    public int Starts => _lastPid;

    public Server At(string hostName) => all[hostName];

    /// <summary>Starts a postmaster, as the agent or any other program does.</summary>
    /// <param name="withFallback">True when it is given a configuration without the error.</param>
    public Postmaster Spawn(bool withFallback = false) =>
        _postmaster = new(this, ++_lastPid, fails: (HasConfigurationError && !withFallback)
            || Files.IsDisabled || Files.Wal.System.Major == BrokenVersion);

    public void Kill(string why)
    {
        if (Postmaster is { } postmaster)
        {
            Say($"killed: {why}");
            postmaster.Process.Kill();
        }
    }

    public void MarkDeposed()
    {
        if (Disk.Files is { Signal: Signal.None, IsNewBackup: false } files)
        {
            files.Signal = Signal.Deposed;
        }
    }

    /// <summary>The duration of a piece of work that takes between these bounds on a healthy server.</summary>
    public TimeSpan Takes(double leastMs, double mostMs) => World.Dice.Between(Ms(leastMs), Ms(mostMs) + Slowness);

    public void Say(string text) => World.Trace?.Write($"{Name} postgres", text);
}
