using System.Globalization;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Ports;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Pooling;

/// <summary>
/// The pause of all poolers while a primary that is gone is being replaced: clients wait instead of failing. Begun by the first who knows,
/// ended by whoever takes over: both know the lost leader's term, which makes the lease's id. A pooler that cannot be reached is left out,
/// and each pause ends by itself.
/// </summary>
internal sealed class PromotionPause(PoolerConnections contacts, ClusterConfig config, TimeProvider time, string lostTerm, string holder)
{
    private const string Prefix = "takeover-";

    private readonly string _leaseId = LeaseOf(lostTerm);
    private Task<IReadOnlyList<Pause>> _pauses = Task.FromResult<IReadOnlyList<Pause>>([]);

    /// <summary>The id of the pauses for the end of a term.</summary>
    public static string LeaseOf(string term) => Prefix + term;

    public static bool Is(string leaseId) => leaseId.StartsWith(Prefix, StringComparison.Ordinal);

    /// <summary>
    /// Whether the end of one pause is also the end of another: of that for an earlier term, which sorts before. A leader may come back and
    /// go again before anybody has ended the pause for its first loss, and whoever takes over knows only the last term.
    /// </summary>
    public static bool EndsAlso(string ended, string held) =>
        Is(ended) && Is(held) && string.CompareOrdinal(held, ended) < 0;

    /// <summary>
    /// Begins to pause: the requests are on their way when this returns, where it is known whom to ask. Whatever follows goes on beside the
    /// caller.
    /// </summary>
    public void Begin() => _pauses = PauseAllAsync();

    /// <summary>Completes when every pooler that was asked has paused, or cannot be; throws nothing.</summary>
    public async Task StandsAsync() =>
        await Task.WhenAll((await _pauses).Select(pause => pause.Call)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    /// <summary>
    /// Resumes each pooler as soon as it says itself that it leads to the new primary, and drops what waits for the old one; at once when
    /// there is none. A pause that was not reached yet is given up. Says what came of it by the end of the token, and goes on behind it
    /// with those that were not done; throws nothing.
    /// </summary>
    public async Task<string> EndAsync(PoolerTarget? target, CancellationToken cancellationToken)
    {
        // Read once for all, while the last of them are still being paused.
        var leading = target is null ? null : ReadLeadingAsync();
        var ends = (await _pauses)
            .Select(pause => (pause.Pooler, End: leading is null ? GiveUpAsync(pause) : FinishAsync(pause, target!, leading))).ToArray();
        await Task.WhenAll(ends.Select(e => e.End)).WaitAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        var failed = ends.Where(e => !e.End.IsCompletedSuccessfully)
            .Select(e => $"{e.Pooler}: {e.End.Exception?.InnerException?.Message ?? "not repointed yet"}").ToArray();
        return string.Join(
            "; ",
            [
                string.Create(
                    CultureInfo.InvariantCulture, $"{ends.Length - failed.Length} of {ends.Length} poolers repointed and resumed"),
                .. failed
            ]);
    }

    private async Task GiveUpAsync(Pause pause)
    {
        using var budget = new CancellationTokenSource(config.Failover.ResumeTimeout, time);

        // A request that is still on its way must not arrive after the resume. Its keeper lifts what a caller who left has asked for.
        await pause.CancelAsync();
        await pause.Keeper.ResumeAsync(_leaseId, budget.Token);
    }

    /// <summary>The poolers that lead to this cluster now.</summary>
    private async Task<IReadOnlyCollection<string>> ReadLeadingAsync()
    {
        using var budget = new CancellationTokenSource(config.Failover.PauseExpiry, time);
        return (await contacts.ReadAsync(budget.Token)).Names;
    }

    private async Task FinishAsync(Pause pause, PoolerTarget target, Task<IReadOnlyCollection<string>> leading)
    {
        // The clients of a pooler that is late wait until their pause ends by itself, and no longer.
        using var budget = new CancellationTokenSource(config.Failover.PauseExpiry, time);
        using (var asking = CancellationTokenSource.CreateLinkedTokenSource(budget.Token))
        {
            // A pooler that says it leads there needs no word of the store, which is busy now.
            var confirmed = pause.Keeper.ConfirmTargetAsync(target, asking.Token);
            await Task.WhenAny(confirmed, leading);
            try
            {
                if (confirmed.IsCompletedSuccessfully || (await leading).Contains(pause.Pooler))
                {
                    await confirmed;
                }
            }
            finally
            {
                await asking.CancelAsync();
            }
        }

        // For good: the lost leader's agent may be about to ask for the same pause, and would not live to end it.
        await pause.Keeper.FinishAsync(_leaseId, budget.Token);
        await pause.CancelAsync();
        _ = Task.Run(() => DropStraysAsync(pause.Keeper, target), CancellationToken.None);
    }

    /// <summary>Lets no client wait for an answer of the primary that is gone.</summary>
    private async Task DropStraysAsync(IPoolerAgent keeper, PoolerTarget target)
    {
        using var budget = new CancellationTokenSource(config.Failover.PauseExpiry, time);
        try
        {
            await keeper.DropStraysAsync(target, budget.Token);
        }
        catch (Exception e) when (e is PgClusterException or OperationCanceledException)
        {
            // Its clients wait for as long as TCP does; the keeper's log has why.
        }
    }

    private async Task<IReadOnlyList<Pause>> PauseAllAsync()
    {
        using var budget = new CancellationTokenSource(config.Etcd.Timeout, time);
        try
        {
            var poolers = await contacts.FindAsync(budget.Token);
            return [.. poolers.Names.Select(name => new Pause(name, poolers.Keeper(name), PauseAsync))];
        }
        catch (Exception e) when (e is PgClusterException or OperationCanceledException)
        {
            return [];
        }
    }

    private async Task PauseAsync(IPoolerAgent keeper, CancellationToken cancellationToken) =>
        await keeper.PauseAsync(_leaseId, holder, config.Failover.PauseTimeout, config.Failover.PauseExpiry, cancellationToken);

#pragma warning disable CA1001 // A token source without a timer holds nothing.
    private sealed class Pause
#pragma warning restore CA1001
    {
        private readonly CancellationTokenSource _left = new();

        public Pause(string pooler, IPoolerAgent keeper, Func<IPoolerAgent, CancellationToken, Task> call)
        {
            Pooler = pooler;
            Keeper = keeper;
            Call = call(keeper, _left.Token);
        }

        public string Pooler { get; }

        public IPoolerAgent Keeper { get; }

        public Task Call { get; }

        public async Task CancelAsync()
        {
            if (!Call.IsCompleted)
            {
                await _left.CancelAsync();
            }

            await Call.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }
}
