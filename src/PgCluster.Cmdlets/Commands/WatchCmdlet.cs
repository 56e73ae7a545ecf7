using PgCluster.Client;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Base of the cmdlets that stream events. It merges the events of all clusters in the pipeline.</summary>
public abstract class WatchCmdlet : ClusterCmdlet
{
    private readonly List<PgClusterSession> _sessions = [];

    /// <inheritdoc/>
    protected override Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        if (!_sessions.Exists(Session.IsSameCluster))
        {
            _sessions.Add(Session);
        }

        return Task.CompletedTask;
    }

    /// <inheritdoc/>
    protected override Task EndAsync(CmdletPipeline pipeline, CancellationToken cancellationToken) =>
        Task.WhenAll(_sessions.Select(async session =>
        {
            pipeline.Origin = session.Origin;
            try
            {
                await WatchAsync(session.Use(), pipeline, cancellationToken);
            }
            catch (Exception e) when (_sessions.Count > 1 && !cancellationToken.IsCancellationRequested)
            {
                var reason = (e as PgClusterException)?.Reason ?? Reason.Internal;
                await pipeline.WriteErrorAsync(ErrorTable.ToRecord(
                    new PgClusterException(reason, $"cluster '{session}' is not being watched: {e.Message}", e), session.Cluster));
            }
        }));

    private protected abstract Task WatchAsync(ClusterConnection cluster, CmdletPipeline pipeline, CancellationToken cancellationToken);
}
