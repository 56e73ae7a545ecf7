using PgCluster.Tests.Simulation.Postgres;

namespace PgCluster.Tests.Simulation.Pooling;

/// <summary>One run of a PgBouncer in transaction mode, with one database.</summary>
/// <param name="findServer">The server on a host.</param>
/// <param name="readFile">The host that its configuration file names.</param>
internal sealed class Pooler(SimulatedProcess process, Func<string, Server> findServer, Func<string> readFile)
{
    private const int MostClients = 20;

    // How long a connection to a host that does not answer lasts.
    private static readonly TimeSpan TcpTimeout = Seconds(60);

    private readonly Queue<Action<bool>> _queued = new();
    private readonly List<Transaction> _running = [];

    public SimulatedProcess Process => process;

    public string Target { get; private set; } = readFile();

    public bool IsPaused { get; private set; }

    /// <summary>True while a firewall rejects its connections to the servers. The agents still reach each other.</summary>
    public bool IsCutOff { get; set; }

    public int Running => _running.Count;

    public int Waiting => _queued.Count;

    /// <param name="done">Told whether the commit was acknowledged.</param>
    public void Submit(Action<bool> done)
    {
        if (_queued.Count + _running.Count < MostClients)
        {
            _queued.Enqueue(done);
            Dispatch();
        }
    }

    /// <summary>How often this process has been paused.</summary>
    public int Pauses { get; private set; }

    public void Reload() => Target = readFile();

    public void SetPaused(bool isPaused)
    {
        if (IsPaused != isPaused)
        {
            IsPaused = isPaused;
            Pauses += isPaused ? 1 : 0;
            process.World.Trace?.Write(process.Name, isPaused ? "paused" : $"resumed, points to {Target}");
            Dispatch();
        }
    }

    /// <summary>Ends the transactions that wait for another host. Returns their number.</summary>
    public int DropAllBut(string host)
    {
        var strays = _running.FindAll(t => t.Host != host);
        strays.ForEach(t => End(t, false));
        return strays.Count;
    }

    private void Dispatch()
    {
        while (!IsPaused && _queued.TryDequeue(out var done))
        {
            var (transaction, server, network) = (new Transaction(Target, done), findServer(Target), process.World.Network);
            _running.Add(transaction);
            network.Send(process.Host, server.Host, () =>
            {
                if (!IsCutOff && server.Postmaster is { Phase: Phase.Primary } primary)
                {
                    var exit = primary.Process.Exited.UnsafeRegister(_ => Answer(false), null);
                    primary.Commit(isCommitted =>
                    {
                        exit.Unregister();
                        Answer(isCommitted);
                    });
                }
                else
                {
                    Answer(false);
                }
            });
            const int NoBoot = -1;
            var boot = server.Host.IsOn ? server.Host.Boots : NoBoot;
            Supervise(transaction, server.Host, boot, process.World.Now + TcpTimeout);

            void Answer(bool isCommitted) => network.Send(server.Host, process, () => End(transaction, isCommitted));
        }
    }

    /// <summary>A host that has booted since resets the connection at the next retransmission.</summary>
    private void Supervise(Transaction transaction, Host host, int boot, TimeSpan deadline) => process.Post(Seconds(4), () =>
    {
        if (process.World.Now > deadline || (host.Boots != boot && process.World.Network.Connects(process.Host, host)))
        {
            End(transaction, false);
        }
        else if (_running.Contains(transaction))
        {
            Supervise(transaction, host, boot, deadline);
        }
    });

    private void End(Transaction transaction, bool isCommitted)
    {
        if (_running.Remove(transaction))
        {
            transaction.Done(isCommitted);
        }
    }

    private sealed class Transaction(string host, Action<bool> done)
    {
        public string Host => host;

        public Action<bool> Done => done;
    }
}
