using System.Management.Automation;
using PgCluster.Cmdlets;
using PgCluster.Hosts;

namespace PgCluster.Commands;

/// <summary>Stops a cluster, and removes PgCluster from its hosts.</summary>
[Cmdlet(VerbsCommon.Remove, "PgCluster", SupportsShouldProcess = true, ConfirmImpact = ConfirmImpact.High)]
[OutputType(typeof(OperationReport), typeof(PlanStep))]
public sealed class RemovePgClusterCommand : HostCmdlet
{
    /// <summary>Also deletes the data directories with their tablespaces, and the hosts' certificates and passwords.</summary>
    [Parameter]
    public SwitchParameter RemoveData { get; set; }

    /// <inheritdoc cref="UpdatePgClusterCommand.ExcludeNode"/>
    [Parameter]
    [ValidateNotNull]
    [NameFromObject("node")]
    [ArgumentCompleter(typeof(NodeCompleter))]
    public string[] ExcludeNode { get; set; } = [];

    /// <inheritdoc/>
    protected override Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken) => RunAsync(
        pipeline, new ClusterRemoval(RequestFor(ExcludeNode), RemoveData, TimeProvider.System),
        RemoveData ? "Uninstall, and DELETE ALL DATA of" : "Stop and uninstall", cancellationToken);
}
