using System.Management.Automation;
using PgCluster.Client;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Rejoins a node as a standby, by rewinding or reinitializing it if necessary.</summary>
[Cmdlet(VerbsDiagnostic.Repair, "PgClusterNode", SupportsShouldProcess = true)]
[OutputType(typeof(OperationReport), typeof(RepairPlan))]
public sealed class RepairPgClusterNodeCommand : ClusterCmdlet
{
    /// <summary>The nodes, as names or objects, which are processed one at a time. At least one node must match.</summary>
    [Parameter(Mandatory = true, Position = 0, ValueFromPipeline = true, ValueFromPipelineByPropertyName = true)]
    [Alias("Node")]
    [ValidateNotNullOrEmpty]
    [SupportsWildcards]
    [NameFromObject("node")]
    [ArgumentCompleter(typeof(NodeCompleter))]
    public string[] Name { get; set; } = [];

    /// <summary>
    /// The repair method. <c>Auto</c> selects the least destructive one. <c>Follow</c> fails if the node has diverged WAL. <c>Rewind</c>
    /// fails if <c>pg_rewind</c> cannot repair the node. <c>Clone</c> always replaces the data, even if the data directory belongs to
    /// another cluster.
    /// </summary>
    [Parameter]
    [Choice]
    public RepairMethod Method { get; set; }

    /// <summary>
    /// Keeps the discarded data next to the data directory. Diverged WAL is saved in <c>DATADIR.diverged-TIME</c>, and a replaced data
    /// directory as <c>DATADIR.before-TIME</c>.
    /// </summary>
    [Parameter]
    public SwitchParameter KeepCopy { get; set; }

    /// <inheritdoc cref="MembershipCmdlet.Reason"/>
    [Parameter]
    [ValidateNotNull]
    public string Reason { get; set; } = "";

    /// <inheritdoc/>
    private protected override bool ContinuesAfterError => true;

    /// <inheritdoc/>
    protected override Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken) =>
        EachNodeAsync(Name, name => RepairAsync(name, pipeline, cancellationToken), cancellationToken);

    private async Task RepairAsync(string name, CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var request = new RepairRequest { Node = name, Method = Method, KeepCopy = KeepCopy, Why = Reason, Actor = Caller.Name };
        var operation = await Client.PrepareAsync(request, cancellationToken);
        var plan = operation.Details;
        if (operation.Plan.HasNothingToDo)
        {
            pipeline.Warning($"Node '{plan.Name}' needs no repair: {plan.Why}. To reinitialize it anyway, use -Method Clone.");
        }

        await new OperationPrompt(pipeline, operation, $"Repair of {plan.Name} in {plan.Cluster}")
        {
            Change = MaintenanceText.Repair(plan), IsSevere = plan.Discards, Preview = [plan], Summary = Summary,
        }.RunAsync(cancellationToken);
    }

    private static string Summary(OperationReport report) => report.Outcome switch
    {
        OperationOutcome.Succeeded => $"Node '{report.Node}' is streaming from {report.NewPrimary}.",
        OperationOutcome.RolledBack => $"The repair of node '{report.Node}' did not start: {report.Error}.",
        _ => $"The repair of node '{report.Node}' did not complete: {report.Error}.",
    };
}
