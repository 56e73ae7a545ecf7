using System.Management.Automation;
using PgCluster.Client;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Completes a major upgrade, which restores the full redundancy and makes a rollback impossible.</summary>
[Cmdlet(VerbsLifecycle.Complete, "PgClusterUpgrade", SupportsShouldProcess = true, ConfirmImpact = ConfirmImpact.High)]
[OutputType(typeof(OperationReport), typeof(PlanStep))]
public sealed class CompletePgClusterUpgradeCommand : MembershipCmdlet
{
    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var operation = await Client.PrepareUpgradeCompletionAsync(Reason, Caller.Name, cancellationToken);
        await new OperationPrompt(pipeline, operation, $"Complete the upgrade of cluster '{operation.Plan.Cluster}'")
        {
            Change = UpgradeText.Completion(operation.Plan),
        }.RunAsync(cancellationToken);
    }
}
