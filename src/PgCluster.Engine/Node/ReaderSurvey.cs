using PgCluster.Engine.Access;

namespace PgCluster.Engine.Node;

/// <summary>Judges a server's logins on its agent, for a caller that may not see the facts.</summary>
internal sealed class ReaderSurvey(IClusterPeers peers, ClusterConfig config, string self, TimeProvider time)
{
    public async Task<ServingSurvey> OfAsync(ServingSurvey own, CancellationToken cancellationToken)
    {
        using var limit = new TimeLimit(config.Failover.HealthCheckTimeout, time, cancellationToken);
        var others = await Task.WhenAll(config.Nodes.Where(node => node.Name != self).Select(node => AskAsync(node.Name)));
        return LoginVerdicts.ForReader(own, others.OfType<ServingSurvey>(), config);

        async Task<ServingSurvey?> AskAsync(string node)
        {
            try
            {
                return await peers.Server(node).TryServingAsync(TrialScope.None, limit.Token);
            }
            catch (Exception e) when (e is PgClusterException or OperationCanceledException && !cancellationToken.IsCancellationRequested)
            {
                // The caller asks that node too, and reports it. This agent remembers the logins that the leader has seen.
                return null;
            }
        }
    }
}
