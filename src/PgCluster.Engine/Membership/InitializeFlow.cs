using PgCluster.Engine.Configuration;
using PgCluster.Engine.Leadership;
using PgCluster.Engine.Nodes;
using PgCluster.Engine.Operations;
using PgCluster.Engine.Store;
using PgCluster.Engine.Topology;

namespace PgCluster.Engine.Membership;

/// <summary>Plans and runs the taking of a cluster under management, or the making of a new one: carries out what <see cref="InitializePlanner"/> or <see cref="NewClusterPlanner"/> decided.</summary>
/// <param name="config">The cluster.</param>
/// <param name="store">The store.</param>
/// <param name="peers">The agents.</param>
/// <param name="time">The clock.</param>
public sealed class InitializeFlow(ClusterConfig config, IClusterStore store, IClusterPeers peers, TimeProvider time)
{
    /// <summary>What initialising would do and whether it may. Changes nothing.</summary>
    public async Task<OperationPlan> PlanAsync(InitializeRequest request, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(request);
        return Plan(await LookAsync(cancellationToken).ConfigureAwait(false), request, Guid.CreateVersion7(time.GetUtcNow()).ToString("n"));
    }

    /// <summary>Runs a plan: exactly its steps. What goes wrong in them is in the report.</summary>
    public async Task<OperationReport> RunAsync(OperationPlan plan, InitializeRequest request, IOperationObserver? observer, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(plan);
        ArgumentNullException.ThrowIfNull(request);
        var run = new InitializeRun(store, peers, config, time, plan, request, LookAsync);
        OperationResult result;
        await using (run.ConfigureAwait(false))
        {
            result = await new OperationRunner(time, config.Failover.UndoTimeout, observer).RunAsync(run.Steps(), cancellationToken).ConfigureAwait(false);
        }

        var report = result.ToReport(plan, request.Why, request.Actor);
        await OperationHistory.TryAddAsync(store, report, config.Failover.UndoTimeout, time).ConfigureAwait(false);
        return report;
    }

    /// <summary>What the request comes to, as things stand.</summary>
    internal static OperationPlan Plan(InitializeFacts facts, InitializeRequest request, string id) =>
        request.New ? NewClusterPlanner.Plan(facts, request, id) : InitializePlanner.Plan(facts, id);

    private async Task<InitializeFacts> LookAsync(CancellationToken cancellationToken)
    {
        var health = store.GetHealthAsync(cancellationToken);
        var nodes = Task.WhenAll(config.Nodes.Select(n => SurveyAsync(n, cancellationToken)));
        await Task.WhenAll(health, nodes).ConfigureAwait(false);
        var facts = new InitializeFacts { Config = config, Store = await health.ConfigureAwait(false), Nodes = await nodes.ConfigureAwait(false) };
        return !facts.Store.HasQuorum ? facts : facts with
        {
            Identity = ClusterIdentity.FromJson((await store.GetAsync(StoreKeys.Cluster, cancellationToken).ConfigureAwait(false))?.Value),
            Leader = LeaderRecord.FromJson((await store.GetAsync(StoreKeys.Leader, cancellationToken).ConfigureAwait(false))?.Value),
            LastLeader = LastLeader.FromJson((await store.GetAsync(StoreKeys.LastLeader, cancellationToken).ConfigureAwait(false))?.Value),
            Suspended = await store.GetAsync(StoreKeys.Suspended, cancellationToken).ConfigureAwait(false) is not null,
        };
    }

    private async Task<SurveyedNode> SurveyAsync(NodeConfig node, CancellationToken cancellationToken)
    {
        // An agent asks every other server in turn, each within postgres.connect_timeout.
        using var budget = new CancellationTokenSource(config.Failover.HealthCheckTimeout + (4 * config.Postgres.ConnectTimeout), time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(budget.Token, cancellationToken);
        UpstreamAddress[] others = [.. config.Nodes.Where(n => n.Name != node.Name).Select(n => new UpstreamAddress(n.Name, n.Host, n.Port))];
        try
        {
            return new SurveyedNode(node, await peers.Node(node.Name).SurveyAsync(others, either.Token).ConfigureAwait(false), "");
        }
        catch (PgClusterException e)
        {
            return new SurveyedNode(node, null, e.Message);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return new SurveyedNode(node, null, "no answer in time");
        }
    }
}
