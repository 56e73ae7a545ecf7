using PgCluster.Engine.Operations;

namespace PgCluster.Engine.Features.Settings;

/// <summary>The desired settings in etcd, and the configuration of every node.</summary>
/// <param name="Entry">The key in etcd; null when it is absent.</param>
/// <param name="Servers">The nodes that responded.</param>
/// <param name="Unread">The error of every other node.</param>
internal sealed record SettingsSurvey(
    StoreEntry? Entry, IReadOnlyDictionary<string, NodeConfiguration> Servers, IReadOnlyDictionary<string, PgClusterException> Unread)
{
    /// <summary>The key <see cref="StoreKeys.UserMaps"/>; null when it is absent.</summary>
    public StoreEntry? MapsEntry { get; init; }

    public SettingsRecord Record => field ??= SettingsRecord.Read(Entry, MapsEntry) ?? SettingsRecord.Empty;

    /// <summary>The highest revision number in etcd or on a node.</summary>
    public long LastNumber => Servers.Values.Select(server => server.Revision).Append(Record.LastNumber).Max();

    /// <summary>True when a node has a revision that etcd does not know, because etcd was restored or has lost its data.</summary>
    public bool StoreIsBehind => LastNumber > Record.LastNumber;

    /// <summary>The managed values, or the values that the first change would import.</summary>
    public SettingValues ManagedOrImported => Record.Current.Settings ?? SettingsImport.OfAllFiles(Servers);

    public static async Task<SettingsSurvey> ReadAsync(ClusterScope cluster, CancellationToken cancellationToken)
    {
        var entry = await cluster.Store.GetAsync(StoreKeys.Settings, cancellationToken);
        var maps = await cluster.Store.GetAsync(StoreKeys.UserMaps, cancellationToken);
        var (servers, unread) = await AskAsync(
            cluster, cluster.Config.Nodes.Select(node => node.Name), NodeInspection.StepTimeout, (agent, ct) => agent.ReadAsync(ct),
            cancellationToken);
        return new(entry, servers, unread) { MapsEntry = maps };
    }

    /// <summary>Calls the agents concurrently, and returns each node's response or error.</summary>
    /// <param name="work">How long an agent may need in addition to failover.health_check_timeout.</param>
    public static async Task<(Dictionary<string, T> Answers, Dictionary<string, PgClusterException> Errors)> AskAsync<T>(
        ClusterScope cluster, IEnumerable<string> nodes, TimeSpan work, Func<ISettingsAgent, CancellationToken, Task<T>> ask,
        CancellationToken cancellationToken)
        where T : class
    {
        var timeout = work + cluster.Config.Failover.HealthCheckTimeout;
        using var limit = new TimeLimit(timeout, cluster.Time, cancellationToken);
        var results = await Task.WhenAll(nodes.Select(AskOneAsync));
        return (results.Where(r => r.Answer is not null).ToDictionary(r => r.Node, r => r.Answer!),
            results.Where(r => r.Error is not null).ToDictionary(r => r.Node, r => r.Error!));

        async Task<(string Node, T? Answer, PgClusterException? Error)> AskOneAsync(string node)
        {
            try
            {
                return (node, await ask(cluster.Peers.Settings(node), limit.Token), null);
            }
            catch (PgClusterException e)
            {
                return (node, null, e);
            }
            catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
            {
                return (
                    node, null, new(Reason.AgentUnreachable, $"the agent of {node} did not respond within {DurationText.Format(timeout)}"));
            }
        }
    }
}
