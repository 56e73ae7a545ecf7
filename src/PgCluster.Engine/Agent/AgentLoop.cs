using PgCluster.Engine.State;

namespace PgCluster.Engine.Agent;

/// <summary>
/// The agent of one node under either manager: round after round, and at once when something has changed. It disposes neither the server
/// nor the store.
/// </summary>
internal abstract class AgentLoop
{
    private string? _said;

    /// <summary>The server as last probed; null before the first probe.</summary>
    public PostgresStatus? LastStatus => Node.Status;

    /// <summary>True while this node is out of service, as last read: nobody is to read from it.</summary>
    public bool IsSuspended => Node.IsSuspended(Node.Self.Name);

    /// <summary>True while the store answers: the node's lease is alive.</summary>
    public bool StoreReachable => Node.Report.IsAlive;

    /// <summary>Who led last and how far it had written, as last read; null when unknown, or where the agents do not lead.</summary>
    public virtual LastLeader? LastLeader => null;

    /// <summary>What this agent does for others.</summary>
    public abstract AgentCommands Commands { get; }

    private protected abstract AgentContext Node { get; }

    private protected abstract TimeSpan UntilNextRound { get; }

    /// <summary>A probe of the server as a report of this node.</summary>
    public NodeReport Describe(PostgresStatus status) => Node.Describe(status);

    /// <summary>Probes the server and does nothing else, so that there is an answer before the first round.</summary>
    public async Task LookAsync(CancellationToken cancellationToken)
    {
        try
        {
            await Node.ProbeAsync(cancellationToken);
        }
        catch (PgClusterException e)
        {
            Node.LogFailure(e);
        }
    }

    /// <summary>Works until <paramref name="cancellationToken"/> ends it; the server stays as it is then.</summary>
    public abstract Task RunAsync(CancellationToken cancellationToken);

    /// <summary>Returns when a successor would lose nothing by taking the work over.</summary>
    public virtual Task UntilAtRestAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>One round: observes, decides, acts.</summary>
    private protected abstract Task ReconcileAsync(CancellationToken cancellationToken);

    private protected async Task RunRoundsAsync(CancellationToken cancellationToken)
    {
        while (!cancellationToken.IsCancellationRequested)
        {
            try
            {
                await ReconcileAsync(cancellationToken);
            }
            catch (PgClusterException e)
            {
                Node.LogFailure(e);
            }
            catch (Exception e) when (!cancellationToken.IsCancellationRequested)
            {
                // A defect in one round must not leave the node without an agent: the next round may do better.
                Node.LogDefect(e);
            }
            catch (OperationCanceledException)
            {
                return;
            }

            await Node.WaitAsync(UntilNextRound, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private protected Task TrackAsync(string key, bool isPrefix, Action<StoreEvent> seen, CancellationToken cancellationToken) =>
        new KeyLoop(Node.Store, key, isPrefix, Node.Config.Agent.KeyRetryInterval, Node.Time, Node.LogFailure)
            .RunAsync(seen, cancellationToken);

    /// <summary>False when the same was logged last.</summary>
    private protected bool IsNews(string what) => Interlocked.Exchange(ref _said, what) != what;
}
