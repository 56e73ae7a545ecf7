using System.Management.Automation;
using PgCluster.Client;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Releases a cluster without a restart, so that Patroni or another manager can take it over.</summary>
[Cmdlet(VerbsLifecycle.Unregister, "PgCluster", SupportsShouldProcess = true, ConfirmImpact = ConfirmImpact.High)]
[OutputType(typeof(OperationReport), typeof(PlanStep))]
public sealed class UnregisterPgClusterCommand : MembershipCmdlet
{
    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var operation = await Client.PrepareAsync(new ReleaseRequest { Why = Reason, Actor = Caller.Name }, cancellationToken);
        await new OperationPrompt(pipeline, operation, MembershipText.Release(operation.Plan.Cluster)).RunAsync(cancellationToken);
    }
}
