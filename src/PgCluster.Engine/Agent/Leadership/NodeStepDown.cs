using PgCluster.Engine.Rules;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Agent;

/// <summary>How a node stops leading. The order is always the same: stop the server, write standby.signal, release the lease.</summary>
internal sealed class NodeStepDown(NodeContext node)
{
    /// <summary>The latest step-down that <see cref="Begin"/> started.</summary>
    public Task Unfinished { get; private set; } = Task.CompletedTask;

    private TimeSpan StopBudget => new LeaderTiming(node.Config.Leader.Ttl).StopBudget;

    /// <summary>Steps down beside the main loop and without the gate, for a term whose lease is lost. A later term is left alone.</summary>
    public void Begin(string why, string term) =>
        Unfinished = Task.Run(() => StopAndReleaseAsync(why, term, node.Jobs.CancelAsync(why)), CancellationToken.None);

    /// <summary>Stops a server that must not run as the primary: by a fast shutdown if that is quick, else by a kill.</summary>
    /// <param name="why">What the other nodes are told.</param>
    public Task RunAsync(string why) => StopAndReleaseAsync(why, null, node.Jobs.CancelAsync(why));

    /// <summary>The same for a job, which cannot wait for its own end.</summary>
    public Task RunInJobAsync(string why) => StopAndReleaseAsync(why, null, Task.CompletedTask);

    /// <summary>For a server that has crashed or must not start.</summary>
    public async Task KillAndReleaseAsync(string why, CancellationToken cancellationToken)
    {
        // Backends outlive their postmaster for a moment, and may commit in it.
        await KillAsync();
        await node.MarkDeposedAsync();
        node.LeaderlessSince = node.Time.GetTimestamp();
        await node.Lease.ReleaseAsync(why, cancellationToken);
    }

    /// <summary>For a node that shuts down. Its lease is still renewed, so the shutdown checkpoint may take its time.</summary>
    public async Task ShutDownAsync(string why)
    {
        await FastShutdown.OrImmediateAsync(node, node.Config.Failover.MigrateTimeout);
        await node.MarkDeposedAsync();
        await node.Lease.ReleaseAsync(why, CancellationToken.None);
    }

    private async Task StopAndReleaseAsync(string why, string? term, Task jobEnded)
    {
        NodeLog.SteppingDown(node.Logger, why);
        node.Intend(i => i.Stop());
        var (began, how) = (node.History.Now, "stopped");
        using var budget = new CancellationTokenSource(StopBudget, node.Time);
        try
        {
            // A start that has not yet created its postmaster would otherwise do so after the stop.
            await jobEnded.WaitAsync(budget.Token);
            await node.Server.Process.StopAsync(ShutdownMode.Fast, budget.Token);
        }
        catch (Exception e) when (e is PgClusterException or OperationCanceledException)
        {
            await KillAsync();
            how = "killed because it did not stop in time";
        }

        var name = node.Self.Name;
        node.History.Add(
            node.History.Describe(OperationKinds.StepDown, $"{why}; PostgreSQL on {name} was {how}", began) with { OldPrimary = name });
        try
        {
            if (term is null || node.Lease.Term == term)
            {
                await node.MarkDeposedAsync();
                await node.Lease.ReleaseAsync(why, CancellationToken.None);
            }
        }
        catch (PgClusterException e)
        {
            node.LogFailure(e);
        }

        node.Wake();
    }

    /// <summary>A killed process that waits for a hung disk does not exit, but it never runs again either.</summary>
    private async Task KillAsync()
    {
        using var budget = new CancellationTokenSource(StopBudget, node.Time);
        try
        {
            await node.Server.Process.KillAsync(budget.Token);
        }
        catch (OperationCanceledException)
        {
            NodeLog.KillPending(node.Logger);
        }
    }
}
