using PgCluster.Engine.Pooling;

namespace PgCluster.Engine.Nodes;

/// <summary>
/// The pause of the poolers that a leader begins when its server ends. It lasts until this node serves again. If another node takes
/// over, that node ends the pause of the same id.
/// </summary>
internal sealed class LeaderPause(NodeContext node)
{
    private Begun? _begun;

    /// <summary>Lets clients wait for whichever node leads after this term.</summary>
    /// <param name="ended">The postmaster whose end is the cause, where a round may still have a probe of it; otherwise 0.</param>
    public PromotionPause Begin(string term, int ended = 0) => (_begun = new(node.BeginPause(term), ended)).Pause;

    /// <summary>Usually the end of the postmaster was seen, and the pause begun, before the probe that finds it gone.</summary>
    public void BeginUnlessBegun()
    {
        if (_begun is null && node.Lease.Term is { } term)
        {
            Begin(term);
        }
    }

    /// <summary>Forgets the pause: the automatic failover that is under way has its own, of the same id.</summary>
    public void Leave() => _begun = null;

    /// <summary>Ends the pause when the probe shows a later server than the one whose end caused it.</summary>
    public Task EndIfServingAsync(PostgresStatus running, CancellationToken cancellationToken) =>
        _begun is { } begun && begun.Ended != running.PostmasterPid ? EndAsync(cancellationToken) : Task.CompletedTask;

    public async Task EndAsync(CancellationToken cancellationToken)
    {
        if (Interlocked.Exchange(ref _begun, null) is { } begun)
        {
            await begun.Pause.EndAsync(null, cancellationToken);
        }
    }

    private sealed record Begun(PromotionPause Pause, int Ended);
}
