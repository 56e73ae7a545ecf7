using PgCluster.Tests.Integration.Patroni;

namespace PgCluster.Bench.Patroni;

/// <summary>Changes the primary of a Patroni cluster under writers, with PgCluster or with patronictl.</summary>
internal sealed class Site(CancellationToken token) : PatroniSite
{
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(2);

    protected override CancellationToken Token => token;

    public async Task<WriteGapReport> MeasureAsync(bool isOurs)
    {
        await PlanAsync();

        // Patroni needs one loop to publish the state that the servers already have.
        await Task.Delay(TimeSpan.FromSeconds(3), token);
        await using var writers = await StartWritersAsync();
        var operation = await PlanAsync();
        if (!isOurs)
        {
            await PatronictlAsync("switchover", "--force", "--candidate", operation.Plan.To!);
        }
        else if (await operation.RunAsync(null, token) is { Error: { } error })
        {
            throw new InvalidOperationException(error);
        }

        await PlanAsync();
        return await writers.StopAsync(token);
    }

    /// <summary>Waits until every node runs and a failover is possible.</summary>
    private async Task<IOperation> PlanAsync()
    {
        var began = TimeProvider.System.GetTimestamp();
        while (true)
        {
            var operation = await Cluster.PrepareAsync(new FailoverRequest(), token);
            if (operation.Plan.Refusal is null && (await Cluster.GetNodesAsync(token)).All(n => n.State == NodeState.Running))
            {
                return operation;
            }

            await (TimeProvider.System.GetElapsedTime(began) < Patience
                ? Task.Delay(TimeSpan.FromSeconds(2), token)
                : throw new TimeoutException($"the cluster has not recovered: {operation.Plan.Refusal?.Message}"));
        }
    }
}
