using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary><c>Invoke-PgElection</c>: lets the best node lead a cluster that nobody leads; with -WhatIf shows who that would be.</summary>
[Cmdlet(VerbsLifecycle.Invoke, "PgElection", SupportsShouldProcess = true, ConfirmImpact = ConfirmImpact.High)]
[OutputType(typeof(ElectionOutlook), typeof(OperationReport))]
public sealed class InvokePgElectionCommand : ClusterCmdlet
{
    /// <summary>Why; it goes to the history.</summary>
    [Parameter]
    [ValidateNotNullOrEmpty]
    public string Reason { get; set; } = "";

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var outlook = await Cluster.RehearseElectionAsync(cancellationToken);
        var change = $"Let {outlook.Winner ?? "nobody"} lead cluster '{outlook.Cluster}': {outlook.Evidence}";
        var (yes, whatIf) = await pipeline.ShouldProcessAsync(change, $"{change}\nContinue?", "Invoke-PgElection");
        if (whatIf)
        {
            await pipeline.WriteAsync(outlook);
        }

        if (!yes)
        {
            return;
        }

        if (outlook.Leader is { } leader)
        {
            throw new PgClusterException(
                PgCluster.Reason.PlanStale, $"{leader} leads cluster '{outlook.Cluster}': there is nothing to elect.")
            {
                Target = leader,
                Remedy = "To move the primary, run Invoke-PgFailover."
            };
        }

        if (outlook.Winner is null)
        {
            // Without a target the failover would choose by itself, and not as the vote did.
            throw new PgClusterException(
                PgCluster.Reason.NoEligibleCandidate,
                $"Nobody can lead cluster '{outlook.Cluster}': {outlook.Evidence}.") { Target = outlook.Cluster };
        }

        var request = new FailoverRequest { Target = outlook.Winner, Force = true, Why = Reason, Actor = Caller.Name };
        var operation = await Cluster.PrepareAsync(request, cancellationToken);
        await new OperationPrompt(pipeline, operation, $"Election in {outlook.Cluster}")
        {
            Summary = report => report.Error is null
                ? $"{report.NewPrimary} leads '{report.Cluster}'."
                : $"{outlook.Winner} does not lead '{report.Cluster}': {report.Error}.",
        }.CarryOutAsync(cancellationToken);
    }
}
