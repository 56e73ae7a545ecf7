using System.Management.Automation;
using PgCluster.Client;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Drains nodes and shuts down PostgreSQL on them.</summary>
[Cmdlet(VerbsLifecycle.Stop, "PgClusterNode", SupportsShouldProcess = true)]
[OutputType(typeof(OperationReport), typeof(PlanStep))]
public sealed class StopPgClusterNodeCommand : ClusterCmdlet
{
    private readonly ClusterBatches<string> _nodes = new();

    /// <summary>The nodes to stop. At least one node must keep running.</summary>
    [Parameter(Mandatory = true, Position = 0, ValueFromPipeline = true, ValueFromPipelineByPropertyName = true)]
    [Alias("Node")]
    [ValidateNotNullOrEmpty]
    [SupportsWildcards]
    [NameFromObject("node")]
    [ArgumentCompleter(typeof(NodeCompleter))]
    public string[] Name { get; set; } = [];

    /// <inheritdoc cref="MembershipCmdlet.Reason"/>
    [Parameter]
    [ValidateNotNull]
    public string Reason { get; set; } = "shutdown";

    /// <summary>How long to wait for client sessions to end. The shutdown terminates the remaining ones.</summary>
    [Parameter]
    [Alias("DrainTimeoutSec")]
    [Duration]
    public TimeSpan DrainTimeout { get; set; } = TimeSpan.FromMinutes(1);

    /// <inheritdoc cref="SuspendPgClusterNodeCommand.Force"/>
    [Parameter]
    public SwitchParameter Force { get; set; }

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken) =>
        _nodes.Add(Session, await NodesNamedAsync(Name, cancellationToken));

    /// <inheritdoc/>
    protected override Task EndAsync(CmdletPipeline pipeline, CancellationToken cancellationToken) =>
        _nodes.RunAsync(pipeline, async (cluster, names) =>
        {
            var nodes = await cluster.GetNodesAsync(cancellationToken);
            if (nodes.All(node => names.Contains(node.Name)))
            {
                throw new PgClusterException(PgCluster.Reason.NodeNeeded, $"one node of cluster '{cluster.Name}' must remain the primary")
                {
                    Remedy = "to shut down the whole cluster, run systemctl stop pgcluster-supervise on the standbys, then on the primary",
                };
            }

            // The primary is last, so that it does not move to a node that is about to stop.
            foreach (var node in nodes.Where(node => names.Contains(node.Name)).OrderBy(node => node.Role == NodeRole.Primary))
            {
                await StopAsync(cluster, node.Name, pipeline, cancellationToken);
            }
        });

    private async Task StopAsync(ClusterConnection cluster, string node, CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var request = new NodeSuspensionRequest
        {
            Node = node, Drain = true, ShutDown = true, DrainTimeout = DrainTimeout, Force = Force, Why = Reason, Actor = Caller.Name,
        };
        var operation = await cluster.PrepareAsync(request, cancellationToken);
        if (operation.Plan.HasNothingToDo)
        {
            pipeline.Verbose($"PostgreSQL is already stopped on {node}.");
        }

        var change = MaintenanceText.Stop(operation.Plan, node);
        await new OperationPrompt(pipeline, operation, change) { IsDisruptive = operation.Plan.To is not null }.RunAsync(cancellationToken);
    }
}
