using PgCluster.Client;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>How a cmdlet with <c>-At</c> schedules its operation: warn, ask, store, and return the record.</summary>
internal static class SchedulePrompt
{
    public static async Task RunAsync(
        CmdletPipeline pipeline, ClusterConnection cluster, (ScheduledOperation Operation, IReadOnlyList<PreflightCheck> Obstacles) planned,
        CancellationToken cancellationToken)
    {
        var (operation, obstacles) = planned;
        foreach (var obstacle in obstacles)
        {
            pipeline.Warning($"The operation would be refused now: {obstacle.InOneLine()}");
        }

        var change = ScheduleClient.Change(operation);
        if ((await pipeline.ShouldProcessAsync(change, $"{change}?", "Schedule an operation")).Yes)
        {
            await cluster.Schedule.AddAsync(operation, cancellationToken);
            await pipeline.WriteAsync(operation);
        }
    }
}
