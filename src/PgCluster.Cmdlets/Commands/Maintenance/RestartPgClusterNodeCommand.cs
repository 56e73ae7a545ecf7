using System.Management.Automation;
using PgCluster.Client;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Performs a rolling restart of PostgreSQL.</summary>
[Cmdlet(VerbsLifecycle.Restart, "PgClusterNode", SupportsShouldProcess = true)]
[OutputType(typeof(OperationReport), typeof(PlanStep), typeof(ScheduledOperation))]
public sealed class RestartPgClusterNodeCommand : ClusterCmdlet
{
    // Piped nodes are collected first, because their order depends on the whole set.
    private readonly Dictionary<PgClusterSession, HashSet<string>> _chosen = [];

    /// <summary>The names of the nodes. The default is all nodes. The cmdlet determines the restart order, also for piped nodes.</summary>
    [Parameter(Position = 0, ValueFromPipeline = true, ValueFromPipelineByPropertyName = true)]
    [Alias("Node")]
    [ValidateNotNullOrEmpty]
    [SupportsWildcards]
    [NameFromObject("node")]
    [ArgumentCompleter(typeof(NodeCompleter))]
    public string[]? Name { get; set; }

    /// <summary>
    /// Restarts only the selected nodes whose changed settings or updated binaries require a restart. Reload the PostgreSQL configuration
    /// first, so that PostgreSQL detects the changed settings.
    /// </summary>
    [Parameter]
    public SwitchParameter PendingRestart { get; set; }

    /// <inheritdoc cref="MembershipCmdlet.Reason"/>
    [Parameter]
    [ValidateNotNull]
    public string Reason { get; set; } = "";

    /// <inheritdoc cref="InvokePgFailoverCommand.At"/>
    [Parameter]
    public DateTimeOffset? At { get; set; }

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var session = Session;
        var (found, missing) = NamePattern.Select(await Client.GetNodeNamesAsync(cancellationToken), NamesBelow(Name), n => n, !IsQuery);
        foreach (var name in missing)
        {
            await pipeline.WriteErrorAsync(ErrorTable.ToRecord(NoSuchNode(name)));
        }

        if (!_chosen.TryGetValue(session, out var chosen))
        {
            _chosen[session] = chosen = new HashSet<string>(StringComparer.Ordinal);
        }

        chosen.UnionWith(found);
    }

    /// <inheritdoc/>
    protected override async Task EndAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        foreach (var (session, chosen) in _chosen.Where(c => c.Value.Count > 0))
        {
            pipeline.Origin = session.Origin;
            await RestartAsync(
                session.Use(), new RestartRequest { Nodes = [.. chosen], PendingOnly = PendingRestart, Why = Reason, Actor = Caller.Name },
                pipeline, cancellationToken);
        }
    }

    private async Task RestartAsync(
        ClusterConnection cluster, RestartRequest request, CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        if (At is { } at)
        {
            await SchedulePrompt.RunAsync(
                pipeline, cluster, await cluster.Schedule.PlanAsync(request, at, cancellationToken), cancellationToken);
            return;
        }

        var operation = await cluster.PrepareAsync(request, cancellationToken);
        var plan = operation.Plan;
        if (plan.HasNothingToDo)
        {
            pipeline.Verbose($"None of the selected nodes of cluster '{plan.Cluster}' has a pending restart.");
        }

        await new OperationPrompt(pipeline, operation, $"Restart of {plan.Node} in {plan.Cluster}")
        {
            Change = $"Restart PostgreSQL on {string.Join(", then ", plan.Targets)} in cluster '{plan.Cluster}': {plan.Steps.Count} steps",
            IsDisruptive = plan.Targets.Contains(plan.From),
            Summary = Summary,
        }.RunAsync(cancellationToken);
    }

    private static string Summary(OperationReport report)
    {
        var done = report.DoneOn(StepNames.Restart);
        return report.Outcome switch
        {
            OperationOutcome.Succeeded => $"Restarted {done} in cluster '{report.Cluster}'.",
            OperationOutcome.RolledBack => $"The restart of {report.Node} in '{report.Cluster}' did not start: {report.Error}.",
            _ => $"The restart of {report.Node} in '{report.Cluster}' was aborted (restarted: {done}): {report.Error}.",
        };
    }
}
