namespace PgCluster.Adapters.Etcd;

/// <summary>
/// The highest revision that etcd has shown. A linearizable request that returns a lower one proves a restore or a loss of data.
/// </summary>
internal sealed class RevisionMark
{
    private readonly Lock _sync = new();
    private volatile Reading _now = new(0, 0);

    /// <summary>What is known now. A request takes it before it is sent.</summary>
    public Reading Now => _now;

    /// <summary>Takes the revision of a linearizable response.</summary>
    /// <param name="before"><see cref="Now"/> from before the request was sent.</param>
    public void Observe(Reading before, long revision)
    {
        lock (_sync)
        {
            if (before.Generation == _now.Generation)
            {
                _now = revision < before.Revision
                    ? new(_now.Generation + 1, revision)
                    : _now with { Revision = Math.Max(_now.Revision, revision) };
            }
        }
    }

    /// <summary>Takes the revision of an event, which may arrive late and so proves no step back.</summary>
    public void Raise(int generation, long revision) => Observe(new(generation, 0), revision);

    /// <param name="Generation">How often etcd has gone back.</param>
    /// <param name="Revision">The highest revision since then.</param>
    internal sealed record Reading(int Generation, long Revision);
}
