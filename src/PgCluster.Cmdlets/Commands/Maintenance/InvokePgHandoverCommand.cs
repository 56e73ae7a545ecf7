using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Drains a node by moving its roles to other nodes, so that it can be stopped.</summary>
[Cmdlet(VerbsLifecycle.Invoke, "PgHandover", SupportsShouldProcess = true)]
[OutputType(typeof(OperationReport), typeof(PlanStep))]
public sealed class InvokePgHandoverCommand : ClusterCmdlet
{
    /// <summary>The name of the node.</summary>
    [Parameter(Mandatory = true, Position = 0, ValueFromPipeline = true, ValueFromPipelineByPropertyName = true)]
    [Alias("Node")]
    [ValidateNotNullOrEmpty]
    [NameFromObject("node")]
    [ArgumentCompleter(typeof(NodeCompleter))]
    public string Name { get; set; } = "";

    /// <inheritdoc cref="InvokePgMaintenanceCommand.Reason"/>
    [Parameter(Position = 1)]
    [ValidateNotNullOrEmpty]
    public string Reason { get; set; } = "drain";

    /// <summary>The timeout of the whole operation, from 1 second to 1 day.</summary>
    [Parameter]
    [Alias("TimeoutSec")]
    [Duration]
    public TimeSpan Timeout { get; set; } = TimeSpan.FromMinutes(1);

    /// <inheritdoc cref="InvokePgMaintenanceCommand.Force"/>
    [Parameter]
    public SwitchParameter Force { get; set; }

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var request =
            new NodeSuspensionRequest { Node = Name, HandsOver = true, Limit = Timeout, Force = Force, Why = Reason, Actor = Caller.Name };
        var operation = await Client.PrepareAsync(request, cancellationToken);
        var plan = operation.Plan;
        if (plan.HasNothingToDo)
        {
            pipeline.Verbose($"{plan.Checks[0].Evidence}.");
        }

        await new OperationPrompt(pipeline, operation, $"Drain of {plan.Node} in {plan.Cluster}")
        {
            Change =
                $"Drain node '{plan.Node}' of cluster '{plan.Cluster}'"
                + $"{(plan.To is { } to ? $", and move the primary to {to}" : "")}: {Reason}",
            IsDisruptive = plan.To is not null,
            Summary = report => $"Node '{plan.Node}' of '{plan.Cluster}' was "
                + $"{(report.Error is null ? "drained" : $"not drained: {report.Error}")}.",
        }.RunAsync(cancellationToken);
    }
}
