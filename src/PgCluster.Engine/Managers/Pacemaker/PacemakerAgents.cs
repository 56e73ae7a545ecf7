namespace PgCluster.Engine.Managers.Pacemaker;

/// <summary>
/// What is asked of Pacemaker works from every node: the agent of one is asked, and the others' where that is not ours or does not answer.
/// </summary>
internal sealed class PacemakerAgents(Func<string, IPacemakerAgent> agentOf, ClusterConfig config)
{
    public IPacemakerAgent Of(string node) => agentOf(node);

    /// <summary>Asks one agent after the other until one does it.</summary>
    /// <param name="first">The node whose agent is asked first.</param>
    /// <param name="call">What is asked; asking twice has to be the same as asking once.</param>
    /// <exception cref="PgClusterException">
    /// What the first agent of ours said that has it refused; where none is ours or answers, why the first did not.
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
    /// Has the constraint of a move taken back by whoever can. The agent that asked for it may be gone with its host, and then answers
    /// nothing at all: whoever is late is asked again after the others, for longer.
    /// </summary>
    /// <param name="first">The node whose agent is asked first.</param>
    /// <exception cref="PgClusterException">Nobody could, and why the first could not.</exception>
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

    /// <summary>As <see cref="AnyAsync{T}"/>, for what has no answer.</summary>
    public Task AnyAsync(string first, Func<IPacemakerAgent, Task> call) => AnyAsync(first, async agent =>
    {
        await call(agent);
        return true;
    });
}
