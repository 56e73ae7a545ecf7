using System.Management.Automation;
using PgCluster.Cmdlets;
using PgCluster.Hosts;

namespace PgCluster.Commands;

/// <summary>Rebuilds etcd after the loss of members or of its quorum.</summary>
[Cmdlet(VerbsDiagnostic.Repair, "PgCluster", SupportsShouldProcess = true, ConfirmImpact = ConfirmImpact.High)]
[OutputType(typeof(OperationReport), typeof(PlanStep))]
public sealed class RepairPgClusterCommand : HostCmdlet
{
    /// <summary>The hosts that are permanently lost. They must stay powered off, or have new disks.</summary>
    [Parameter]
    [ValidateNotNull]
    [NameFromObject("node")]
    [ArgumentCompleter(typeof(NodeCompleter))]
    public string[] LostNode { get; set; } = [];

    /// <inheritdoc/>
    protected override Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken) =>
        RunAsync(pipeline, new StoreRepair(RequestFor(LostNode), TimeProvider.System), "Repair etcd of", cancellationToken);
}
