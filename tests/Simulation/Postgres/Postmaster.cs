namespace PgCluster.Tests.Simulation.Postgres;

internal enum Phase
{
    Starting,
    Standby,
    Primary,
    Stopping,
}

/// <summary>One run of a server, from its start to its end.</summary>
internal sealed class Postmaster
{
    // An action that was scheduled before this count changed does not run: a backend's crash ends whatever the server was doing.
    private int _crashes;
    private bool _isPromoting;

    /// <param name="fails">True when it ends at once because of its configuration.</param>
    public Postmaster(Server server, int pid, bool fails)
    {
        Server = server;
        Pid = pid;
        Process = server.Host.Spawn("postgres");
        Configuration = server.Files.Configuration;
        Senders = new(this);
        Receiver = new(this);
        SharedBuffers = Configuration.Managed.SharedBuffers;
        Process.Exited.UnsafeRegister(_ => Disconnect(), null);
        Later(Ms(20), fails ? Process.Kill : Recover);
    }

    public Server Server { get; }

    public int Pid { get; }

    public SimulatedProcess Process { get; }

    public Phase Phase { get; private set; }

    public bool AcceptsConnections => Process.IsAlive && Phase is Phase.Standby or Phase.Primary;

    /// <summary>The settings in force.</summary>
    public ServerConfiguration Configuration { get; private set; }

    /// <summary>The value with which the server was started.</summary>
    public string SharedBuffers { get; }

    public WalSenders Senders { get; }

    public WalReceiver Receiver { get; }

    private DataFiles Files => Server.Files;

    /// <summary>Runs an action of this server later, unless a crash comes first.</summary>
    public void Later(TimeSpan delay, Action action) => Process.Post(delay, UnlessCrashed(action));

    /// <summary>The same, when the disk has taken a write.</summary>
    public void Flush(Action action) => Server.Disk.Write(Process, UnlessCrashed(action));

    /// <summary>SIGHUP.</summary>
    public void Reload() => Later(Server.Takes(0.2, 3), () =>
    {
        Configuration = Server.HasConfigurationError ? Configuration : Files.Configuration;
        Receiver.Reconsider();
        Senders.ReleaseCommits();
    });

    /// <param name="done">Told whether the commit was acknowledged; not called when the server crashes before it has written it.</param>
    public void Commit(Action<bool> done) => Flush(() =>
    {
        if (Phase == Phase.Primary)
        {
            Append(Files.Wal.AddCommit());
            Senders.Await(Files.Wal, done);
        }
        else
        {
            done(false);
        }
    });

    public void Checkpoint()
    {
        if (Phase == Phase.Primary)
        {
            Append(Files.Checkpoint = Files.Wal.AddCheckpoint());
        }
    }

    public bool IsPromoting => _isPromoting && Phase == Phase.Standby;

    /// <summary>The promotion continues even if the process that has asked for it dies.</summary>
    public void Promote(int leastTimeline)
    {
        if (Phase == Phase.Standby && !_isPromoting)
        {
            _isPromoting = true;
            Later(Server.Takes(10, 60) + Server.PromotionTime, () => Flush(() => EndRecovery(leastTimeline)));
        }
    }

    /// <summary>A fast shutdown. A primary exits when its connected standbys have the shutdown checkpoint.</summary>
    public void Shutdown() => Process.Post(() =>
    {
        var before = Phase;
        if (before == Phase.Stopping)
        {
            return;
        }

        Server.Say("shutting down");
        Phase = Phase.Stopping;
        if (before == Phase.Starting)
        {
            // Cancels the scheduled steps of the start, as a crash would.
            _crashes++;
        }

        Senders.EndCommits();
        Receiver.Disconnect();
        Later(Server.Takes(20, 200), () => Flush(() =>
        {
            if (before == Phase.Primary)
            {
                Append(Files.Checkpoint = Files.Wal.AddCheckpoint());
            }

            // The restartpoint of a standby that has replayed a shutdown checkpoint.
            if (before == Phase.Standby && Receiver.Replayed == Files.Wal.LastCheckpoint)
            {
                Files.Checkpoint = Receiver.Replayed;
            }

            // Crash recovery that is interrupted has to be repeated.
            Files.IsShutDown |= before == Phase.Primary || Files.Signal != Signal.None;
            ExitWhenSent(before == Phase.Primary);
        }));
    });

    /// <summary>The postmaster stays, ends all other processes and runs crash recovery.</summary>
    public void CrashBackend() => Process.Post(() =>
    {
        if (AcceptsConnections)
        {
            Server.Say("a backend has crashed");
            (Phase, _crashes, _isPromoting) = (Phase.Starting, _crashes + 1, false);
            Disconnect();
            Recover();
        }
    });

    private void Recover()
    {
        if (Files.IsSpoiled)
        {
            Server.World.Fail($"{Server.Name} runs the old version on files that the new version has opened");
        }

        Files.LinkedTo?.IsSpoiled = true;
        var needsRecovery = !Files.IsShutDown || Files.Signal == Signal.Recovery;
        var recovery = needsRecovery ? Server.RecoveryTime + Server.Takes(50, 1500) : TimeSpan.Zero;
        (Files.IsShutDown, Files.IsNewBackup) = (false, false);
        Files.IsInRecovery = Files.Signal != Signal.None;
        Later(recovery + Server.Takes(30, 150), () => Flush(() =>
        {
            if (needsRecovery)
            {
                Server.RecoveryTime = TimeSpan.Zero;
            }

            if (Files.Signal == Signal.None)
            {
                Files.Wal = Files.Checkpoint = needsRecovery ? Files.Wal.AddCheckpoint() : Files.Wal;
                Open();
            }
            else
            {
                Phase = Phase.Standby;
                Server.Say($"standby at {Files.Wal}");
                Receiver.Begin();
            }
        }));
    }

    private void EndRecovery(int leastTimeline)
    {
        if (Phase == Phase.Standby)
        {
            Receiver.Disconnect();
            Files.Signal = Signal.None;
            Files.KnownTimeline = Math.Max(Files.KnownTimeline + 1, leastTimeline);
            Append(Files.Wal.Fork(Files.KnownTimeline));
            Open();
            Later(Server.Takes(100, 3000), () => Flush(Checkpoint));
        }
    }

    private void Open()
    {
        Phase = Phase.Primary;
        Files.IsInRecovery = false;
        Server.Say($"ACCEPTS WRITES at {Files.Wal}, synchronous_standby_names = '{Configuration.SynchronousStandbyNames}'");
        Server.Observer?.Opened(Server);
        Server.World.Reached(Server.Host);
    }

    private void Append(WalRecord record)
    {
        Files.Wal = record;
        Senders.Send();
    }

    private void ExitWhenSent(bool wasPrimary)
    {
        if (!wasPrimary || Senders.HaveSentAll)
        {
            Server.Say($"stopped at {Files.Wal}");
            Process.Kill();
        }
        else
        {
            Later(Ms(20), () => ExitWhenSent(wasPrimary));
        }
    }

    private void Disconnect()
    {
        Senders.EndCommits();
        Senders.Disconnect();
        Receiver.Disconnect();
    }

    private Action UnlessCrashed(Action action)
    {
        var crashes = _crashes;
        return () =>
        {
            if (crashes == _crashes)
            {
                action();
            }
        };
    }
}
