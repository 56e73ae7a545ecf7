using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Removes a standby from the cluster.</summary>
[Cmdlet(VerbsCommon.Remove, "PgClusterNode", SupportsShouldProcess = true, ConfirmImpact = ConfirmImpact.High)]
[OutputType(typeof(OperationReport), typeof(PlanStep))]
public sealed class RemovePgClusterNodeCommand : MembershipCmdlet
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

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var request = new RemoveNodeRequest { Name = Name, StopServer = StopServer, Why = Reason, Actor = Caller.Name };
        var operation = await Client.PrepareAsync(request, cancellationToken);
        await new OperationPrompt(pipeline, operation, $"Remove {Spelled(Name)} from cluster '{Client.Name}'").RunAsync(cancellationToken);
    }
}
