using System.Management.Automation;
using PgCluster.Client;
using PgCluster.Cmdlets;
using PgCluster.Hosts;

namespace PgCluster.Commands;

/// <summary>Removes a standby from the cluster.</summary>
[Cmdlet(VerbsCommon.Remove, "PgClusterNode", SupportsShouldProcess = true, ConfirmImpact = ConfirmImpact.High)]
[OutputType(typeof(OperationReport), typeof(PlanStep))]
[Ignores(nameof(ExcludeNode), nameof(Package), Without = nameof(Uninstall))]
public sealed class RemovePgClusterNodeCommand : HostCmdlet
{
    /// <inheritdoc cref="InvokePgHandoverCommand.Name"/>
    [Parameter(Mandatory = true, Position = 0, ValueFromPipeline = true, ValueFromPipelineByPropertyName = true)]
    [Alias("Node")]
    [ValidateNotNullOrEmpty]
    [NameFromObject("node")]
    [ArgumentCompleter(typeof(NodeCompleter))]
    public string Name { get; set; } = "";

    /// <summary>Stops PostgreSQL on the node. Without this switch, the server keeps running as an unmanaged standby.</summary>
    [Parameter]
    public SwitchParameter StopServer { get; set; }

    /// <summary>
    /// Removes the whole host over ssh, with its pooler and its member of etcd. The host may also be lost, a witness or a separate pooler.
    /// </summary>
    [Parameter]
    public SwitchParameter Uninstall { get; set; }

    /// <inheritdoc cref="UpdatePgClusterCommand.ExcludeNode"/>
    [Parameter]
    [ValidateNotNull]
    [NameFromObject("node")]
    [ArgumentCompleter(typeof(NodeCompleter))]
    public string[] ExcludeNode { get; set; } = [];

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        if (Uninstall)
        {
            var removal = new HostRemoval(RequestFor(ExcludeNode), Name, TimeProvider.System);
            await RunAsync(pipeline, removal, $"Remove the host {Name} from", cancellationToken);
            return;
        }

        var request = new RemoveNodeRequest { Name = Name, StopServer = StopServer, Why = Reason, Actor = Caller.Name };
        var operation = await Client.PrepareAsync(request, cancellationToken);
        await new OperationPrompt(pipeline, operation, MembershipText.Remove(Client.Name, Spelled(Name))).RunAsync(cancellationToken);
    }
}
