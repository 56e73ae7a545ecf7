namespace PgCluster.Tests.Simulation.Runtime;

/// <summary>What all parts of one run share.</summary>
internal sealed class World
{
    public World(long seed, bool traces)
    {
        Dice = new(seed);
        Trace = traces ? new(Scheduler) : null;
        Outside = new Host(this, "world", 1, TimeSpan.Zero).Spawn("scenario");
        Network = new(this);
    }

    /// <summary>Raised when a host begins a step of a failover or a repair. Faults are aimed at these moments.</summary>
    public event Action<Host>? Milestone;

    public Scheduler Scheduler { get; } = new();

    public Dice Dice { get; }

    /// <summary>Null in a run without a trace. Writing to it must not roll dice or read a host's clock.</summary>
    public Trace? Trace { get; }

    public Network Network { get; }

    /// <summary>The process of the scenario and of the network. No fault affects it, and its clock is exact.</summary>
    public SimulatedProcess Outside { get; }

    public TimeSpan Now => new(Scheduler.Now);

    public Host AddHost(string name, double drift = 0) =>
        new(this, name, 1 + Dice.Between(-drift, drift), drift == 0 ? TimeSpan.Zero : Dice.Between(Seconds(-2), Seconds(2)));

    public void Reached(Host host) => Milestone?.Invoke(host);

    /// <summary>Ends the run as failed.</summary>
    public void Fail(string why)
    {
        if (Scheduler.Failure is null)
        {
            Trace?.Write("FAILURE", why);
            Scheduler.Fail(why);
        }
    }

    /// <summary>False when the condition has not come true within the timeout.</summary>
    public async Task<bool> UntilAsync(Func<bool> condition, TimeSpan timeout)
    {
        var end = Now + timeout;
        while (!condition())
        {
            if (Now >= end)
            {
                return false;
            }

            await Outside.After(Ms(100));
        }

        return true;
    }
}
