using System.Globalization;
using System.Management.Automation;
using PgCluster.Client;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Takes a node out of service.</summary>
[Cmdlet(VerbsLifecycle.Suspend, "PgClusterNode", SupportsShouldProcess = true)]
[OutputType(typeof(NodeSuspension), typeof(PlanStep))]
[Ignores(nameof(DrainTimeout), Without = nameof(Drain))]
public sealed class SuspendPgClusterNodeCommand : ClusterCmdlet
{
    /// <inheritdoc cref="RepairPgClusterNodeCommand.Name"/>
    [Parameter(Mandatory = true, Position = 0, ValueFromPipeline = true, ValueFromPipelineByPropertyName = true)]
    [Alias("Node")]
    [ValidateNotNullOrEmpty]
    [SupportsWildcards]
    [NameFromObject("node")]
    [ArgumentCompleter(typeof(NodeCompleter))]
    public string[] Name { get; set; } = [];

    /// <inheritdoc cref="InvokePgMaintenanceCommand.Reason"/>
    [Parameter(Mandatory = true, Position = 1)]
    [ValidateNotNullOrEmpty]
    public string Reason { get; set; } = "";

    /// <summary>
    /// How long the node stays out of service, from 1 second to 7 days. By default, it stays out of service until you run
    /// <c>Resume-PgClusterNode</c>.
    /// </summary>
    [Parameter]
    [Alias("Duration")]
    [Duration]
    public TimeSpan? For { get; set; }

    /// <summary>Runs a planned failover if the node is the primary, and then waits for the node's client sessions to end.</summary>
    [Parameter]
    public SwitchParameter Drain { get; set; }

    /// <inheritdoc cref="InvokePgMaintenanceCommand.DrainTimeout"/>
    [Parameter]
    [Alias("DrainTimeoutSec")]
    [Duration]
    public TimeSpan DrainTimeout { get; set; } = TimeSpan.FromMinutes(1);

    /// <inheritdoc cref="InvokePgMaintenanceCommand.Force"/>
    [Parameter]
    public SwitchParameter Force { get; set; }

    /// <inheritdoc/>
    protected override Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken) =>
        EachNodeAsync(Name, name => SuspendAsync(name, pipeline, cancellationToken), cancellationToken);

    private async Task SuspendAsync(string name, CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var request = new NodeSuspensionRequest
        {
            Node = name, Length = For, Drain = Drain, DrainTimeout = DrainTimeout, Force = Force, Why = Reason, Actor = Caller.Name,
        };
        var operation = await Client.PrepareAsync(request, cancellationToken);
        var plan = operation.Plan;
        await new OperationPrompt(pipeline, operation, $"Take {name} of {plan.Cluster} out of service")
        {
            Change =
                $"Take node '{name}' of cluster '{plan.Cluster}' out of service{(For is { } length ? $" for {length:c}" : "")}"
                    + $"{(plan.To is { } to ? $", and move the primary to {to}" : "")}: {Reason}",
            IsDisruptive = plan.To is not null,
            Summary = report => MaintenanceText.Suspended(name, operation.Details) + (report.Error is null ? "." : $": {report.Error}."),
            Result = report => operation.Details ?? (object)report,
        }.RunAsync(cancellationToken);
        foreach (var session in operation.Details?.Sessions ?? [])
        {
            pipeline.Warning(string.Create(
                CultureInfo.InvariantCulture,
                $"A session is still open on '{name}': pid {session.Pid}, user {session.User}, database {session.Database} "
                + $"({session.Application}), {session.State}, for {session.AgeSeconds:0} s."));
        }
    }
}
