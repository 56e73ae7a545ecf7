using PgCluster.Client;

namespace PgCluster.Cmdlets;

/// <summary>Collects pipeline input, so that an action runs once for each cluster.</summary>
internal sealed class ClusterBatches<T>
{
    private readonly List<(PgClusterSession Session, List<T> Items)> _batches = [];

    public void Add(PgClusterSession session, params IEnumerable<T> items)
    {
        if (_batches.Find(batch => batch.Session.IsSameCluster(session)).Items is not { } known)
        {
            _batches.Add((session, known = []));
        }

        known.AddRange(items.Except(known).ToList());
    }

    /// <summary>Runs the action for one cluster after another, and forgets the input.</summary>
    public async Task RunAsync(CmdletPipeline pipeline, Func<ClusterConnection, List<T>, Task> action)
    {
        var batches = _batches.FindAll(batch => batch.Items.Count > 0);
        _batches.Clear();
        foreach (var (session, items) in batches)
        {
            pipeline.Origin = session.Origin;
            await action(session.Use(), items);
        }
    }
}
