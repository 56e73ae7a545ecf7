using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Changes the failure domain, weight or failover eligibility of a node without a restart.</summary>
[Cmdlet(VerbsCommon.Set, "PgClusterNode", SupportsShouldProcess = true, ConfirmImpact = ConfirmImpact.Medium)]
[OutputType(typeof(OperationReport), typeof(PlanStep))]
public sealed class SetPgClusterNodeCommand : MembershipCmdlet
{
    /// <inheritdoc cref="RepairPgClusterNodeCommand.Name"/>
    [Parameter(Mandatory = true, Position = 0, ValueFromPipelineByPropertyName = true)]
    [Alias("Node")]
    [ValidateNotNullOrEmpty]
    [SupportsWildcards]
    [ArgumentCompleter(typeof(NodeCompleter))]
    public string[] Name { get; set; } = [];

    // None of these comes by property name: a node that is piped in has all of them, and would be set to what it was when it was looked at.

    /// <summary>The rack, zone or site of the node. An empty string removes the value.</summary>
    [Parameter]
    [ValidateNotNull]
    public string? FailureDomain { get; set; }

    /// <inheritdoc cref="AddPgClusterNodeCommand.Weight"/>
    [Parameter]
    public int? Weight { get; set; }

    /// <summary><c>$true</c> prevents the node from being promoted, and <c>$false</c> allows it.</summary>
    [Parameter]
    [ArgumentCompleter(typeof(BooleanCompleter))]
    public bool? NoFailover { get; set; }

    /// <inheritdoc/>
    protected override Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken) =>
        EachNodeAsync(Name, name => SetAsync(name, pipeline, cancellationToken), cancellationToken);

    private async Task SetAsync(string name, CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var request = new SetNodeRequest
        {
            Name = name, FailureDomain = FailureDomain, Weight = Weight, NoFailover = NoFailover, Why = Reason, Actor = Caller.Name,
        };
        var operation = await Cluster.PrepareAsync(request, cancellationToken);
        var plan = operation.Plan;
        if (plan.HasNothingToDo)
        {
            pipeline.Warning($"Node '{name}' of cluster '{plan.Cluster}' already has these settings.");
        }

        var what = plan.Steps is [var change, ..] ? change.Description : "";
        await new OperationPrompt(pipeline, operation, $"Set {name} of cluster '{plan.Cluster}': {what}").RunAsync(cancellationToken);
    }
}
