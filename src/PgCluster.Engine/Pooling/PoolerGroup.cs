using System.Collections.Concurrent;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Ports;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Pooling;

/// <summary>The poolers of a cluster by name, and what is done to several of them at once through their keepers.</summary>
internal sealed class PoolerGroup
{
    private readonly IClusterPeers _peers;
    private readonly IReadOnlyDictionary<string, string> _keepers;

    private PoolerGroup(IClusterPeers peers, IReadOnlyDictionary<string, string> keepers)
    {
        _peers = peers;
        _keepers = keepers;
    }

    /// <summary>Every pooler's name.</summary>
    public IReadOnlyCollection<string> Names => [.. _keepers.Keys.Order(StringComparer.Ordinal)];

    /// <summary>No pooler at all.</summary>
    public static PoolerGroup None(IClusterPeers peers) => new(peers, new Dictionary<string, string>());

    /// <summary>Those of the configuration and those that registered themselves, whose word counts.</summary>
    public static async Task<PoolerGroup> FindAsync(
        IClusterStore store, IClusterPeers peers, ClusterConfig config, CancellationToken cancellationToken)
    {
        var registered = await store.ListAsync(StoreKeys.Poolers, cancellationToken);
        return new PoolerGroup(peers, config.Poolers.Select(p => (p.Name, Keeper: p.Keeper.ToString()))
            .Concat(
                registered.Entries.Select(e => PoolerRegistration.FromJson(e.Value)).OfType<PoolerInfo>().Select(p => (p.Name, p.Keeper)))
            .GroupBy(p => p.Name, StringComparer.Ordinal).ToDictionary(g => g.Key, g => g.Last().Keeper, StringComparer.Ordinal));
    }

    /// <summary>The keeper of one.</summary>
    public IPoolerAgent Keeper(string pooler) =>
        _peers.Pooler(pooler, _keepers.TryGetValue(pooler, out var keeper) ? keeper : throw new PgClusterException(
            Reason.PoolerNotFound, $"pooler {pooler} does not exist") { Target = pooler });

    /// <summary>
    /// Has their keepers open what a pause needs, so that no pooler's clients wait for that at another one. False when one could not: its
    /// pause will say why.
    /// </summary>
    public async Task<bool> PreparePauseAsync(IEnumerable<string> poolers, CancellationToken cancellationToken)
    {
        var all = Task.WhenAll(poolers.Select(async name => await Keeper(name).PreparePauseAsync(cancellationToken)));
        await all.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return all.IsCompletedSuccessfully;
    }

    /// <summary>Pauses them under leases of that id, within the budgets of a failover.</summary>
    public Task PauseAsync(
        IReadOnlyCollection<string> poolers, string leaseId, string holder, FailoverConfig options, CancellationToken cancellationToken) =>
        AtOnce.EachAsync(
            poolers, name => Keeper(name).PauseAsync(leaseId, holder, options.PauseTimeout, options.PauseExpiry, cancellationToken));

    /// <summary>The same for a primary that is gone, whose transactions may never end. Returns the poolers that have not paused.</summary>
    public Task<IReadOnlyList<string>> TryPauseAsync(
        IReadOnlyCollection<string> poolers, string leaseId, string holder, FailoverConfig options, CancellationToken cancellationToken) =>
        WhichAsync(poolers, async name =>
        {
            try
            {
                await PauseAsync([name], leaseId, holder, options, cancellationToken);
                return false;
            }
            catch (PgClusterException e) when (e.Reason == Reason.PauseTimeout)
            {
                return true;
            }
        });

    /// <summary>Ends the pauses of that id, and says of how many poolers. A pause of somebody else stays.</summary>
    public async Task<string> ResumeAsync(IReadOnlyCollection<string> poolers, string leaseId, CancellationToken cancellationToken) =>
        Describe(poolers.Count, await WhichAsync(poolers, async name => !await ResumeAsync(name, leaseId, cancellationToken)));

    /// <summary>Ends the pause of that id; false when the pooler is in one of somebody else.</summary>
    public async Task<bool> ResumeAsync(string pooler, string leaseId, CancellationToken cancellationToken)
    {
        try
        {
            await Keeper(pooler).ResumeAsync(leaseId, cancellationToken);
            return true;
        }
        catch (PgClusterException e) when (e.Reason == Reason.LockHeld)
        {
            return false;
        }
    }

    /// <summary>How many of them were resumed.</summary>
    public static string Describe(int poolers, IReadOnlyCollection<string> others) =>
        $"{poolers - others.Count} poolers{(others.Count > 0 ? $" (still paused by another caller: {string.Join(", ", others)})" : "")}";

    /// <summary>
    /// Refuses a plan whose step does not pause a pooler that serves clients now: they would lose their sessions. One that does not say so
    /// in half of the time of a look is left out, as it was by the plan.
    /// </summary>
    public async Task RefuseUnplannedAsync(
        IEnumerable<string> planned, FailoverConfig options, TimeProvider time, CancellationToken cancellationToken)
    {
        using var budget = new TimeLimit(options.HealthCheckTimeout / 2, time, cancellationToken);
        var serving = await WhichAsync([.. Names.Except(planned)], async name =>
        {
            try
            {
                return await Keeper(name).GetAsync(budget.Token) is { State: PoolerState.Active, Obstacle: null };
            }
            catch (Exception e) when (e is PgClusterException or OperationCanceledException)
            {
                return false;
            }
        });
        cancellationToken.ThrowIfCancellationRequested();
        if (serving.Count > 0)
        {
            throw new PgClusterException(
                Reason.PlanStale,
                $"pooler {string.Join(", ", serving)} is now serving clients, but the plan does not pause it; create a new plan")
                {
                    Target = serving[0]
                };
        }
    }

    /// <summary>Returns when each pooler itself says that it leads there; with the names of those whose keeper cannot tell.</summary>
    public Task<IReadOnlyList<string>> ConfirmTargetAsync(
        IReadOnlyCollection<string> poolers, PoolerTarget target, CancellationToken cancellationToken) =>
        WhichAsync(poolers, async name => !await Keeper(name).ConfirmTargetAsync(target, cancellationToken));

    private static async Task<IReadOnlyList<string>> WhichAsync(IReadOnlyCollection<string> poolers, Func<string, Task<bool>> question)
    {
        var which = new ConcurrentBag<string>();
        await AtOnce.EachAsync(poolers, async name =>
        {
            if (await question(name))
            {
                which.Add(name);
            }
        });
        return [.. which.Order(StringComparer.Ordinal)];
    }
}
