namespace PgCluster.Engine.Managers.Pacemaker;

/// <summary>Sends a Pacemaker request through any node. An agent that does not respond, or is not PgCluster's, is skipped.</summary>
internal sealed class PacemakerAgents(Func<string, IPacemakerAgent> agentOf, ClusterConfig config)
{
    public IPacemakerAgent Of(string node) => agentOf(node);

    /// <summary>Tries the agents in turn until one succeeds.</summary>
    /// <param name="first">The node whose agent is asked first.</param>
    /// <param name="call">The request, which must be idempotent.</param>
    /// <exception cref="PgClusterException">
    /// The first refusal by a PgCluster agent or, if none responds, the error of the first node.
    /// </exception>
    public async Task<T> AnyAsync<T>(string first, Func<IPacemakerAgent, Task<T>> call)
    {
        PgClusterException? failure = null;
        foreach (var name in config.Nodes.Select(n => n.Name).OrderByDescending(n => n == first))
        {
            try
            {
                return await call(agentOf(name));
            }
            catch (PgClusterException e) when (e.Reason is Reason.ForeignAgent or Reason.AgentUnreachable)
            {
                failure ??= e;
            }
        }

        throw failure ?? new PgClusterException(Reason.NodeNotFound, $"cluster {config.Name} has no nodes");
    }

    /// <summary>
    /// Removes a move's constraint through any agent. The agent that requested the move may be down with its host, so an agent that times
    /// out is retried after the others, with a longer timeout.
    /// </summary>
    /// <param name="first">The node whose agent is asked first.</param>
    /// <exception cref="PgClusterException">Every agent failed. This is the first error.</exception>
    public async Task ClearMoveAsync(TimeProvider time, string first, CancellationToken cancellationToken)
    {
        PgClusterException? failure = null;
        var toAsk = new Queue<(string Name, TimeSpan Patience)>(
            config.Nodes.Select(n => n.Name).OrderByDescending(n => n == first).Select(n => (n, config.Failover.HealthCheckTimeout)));
        while (toAsk.TryDequeue(out var agent) && !cancellationToken.IsCancellationRequested)
        {
            using var budget = new TimeLimit(agent.Patience, time, cancellationToken);
            try
            {
                await agentOf(agent.Name).ClearMoveAsync(budget.Token);
                return;
            }
            catch (PgClusterException e)
            {
                failure ??= e;
            }
            catch (OperationCanceledException e)
            {
                failure ??= new PgClusterException(
                    Reason.AgentUnreachable, $"the agent of {agent.Name} does not respond", e) { Target = agent.Name };
                toAsk.Enqueue((agent.Name, agent.Patience * 3));
            }
        }

        throw new PgClusterException(
            failure?.Reason ?? Reason.Cancelled,
            $"could not remove the move constraint (an agent removes it when it reaches Pacemaker): {failure?.Message ?? "cancelled"}",
            failure) { Target = first };
    }

    /// <summary>Like <see cref="AnyAsync{T}"/>, for a request without a result.</summary>
    public Task AnyAsync(string first, Func<IPacemakerAgent, Task> call) => AnyAsync(first, async agent =>
    {
        await call(agent);
        return true;
    });
}
