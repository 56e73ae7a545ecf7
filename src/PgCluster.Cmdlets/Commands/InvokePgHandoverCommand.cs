using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary><c>Invoke-PgHandover</c>: gives a node's role to the best other one, so that it can be stopped.</summary>
[Cmdlet(VerbsLifecycle.Invoke, "PgHandover", SupportsShouldProcess = true)]
[OutputType(typeof(OperationReport), typeof(PlanStep))]
public sealed class InvokePgHandoverCommand : ClusterCmdlet
{
    /// <summary>The node that hands over.</summary>
    [Parameter(Mandatory = true, Position = 0, ValueFromPipelineByPropertyName = true)]
    [Alias("Node")]
    [ValidateNotNullOrEmpty]
    [ArgumentCompleter(typeof(NodeCompleter))]
    public string Name { get; set; } = "";

    /// <summary>Why; others are told.</summary>
    [Parameter(Position = 1)]
    [ValidateNotNullOrEmpty]
    public string Reason { get; set; } = "drain";

    /// <summary>How long all of it may take.</summary>
    [Parameter]
    [Alias("TimeoutSec")]
    [Duration]
    public TimeSpan Timeout { get; set; } = TimeSpan.FromMinutes(1);

    /// <summary>Go on although commits will wait for fewer standbys than the policy asks for, in mode protection too.</summary>
    [Parameter]
    public SwitchParameter Force { get; set; }

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var request =
            new NodeSuspensionRequest { Node = Name, HandsOver = true, Limit = Timeout, Force = Force, Why = Reason, Actor = Caller.Name };
        var operation = await Cluster.PrepareAsync(request, cancellationToken);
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
