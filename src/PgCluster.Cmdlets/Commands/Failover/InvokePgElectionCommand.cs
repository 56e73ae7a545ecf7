using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Promotes the best candidate in a cluster that has no leader.</summary>
[Cmdlet(VerbsLifecycle.Invoke, "PgElection", SupportsShouldProcess = true, ConfirmImpact = ConfirmImpact.High)]
[OutputType(typeof(ElectionOutlook), typeof(OperationReport))]
public sealed class InvokePgElectionCommand : ClusterCmdlet
{
    /// <inheritdoc cref="MembershipCmdlet.Reason"/>
    [Parameter]
    [ValidateNotNullOrEmpty]
    public string Reason { get; set; } = "";

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var outlook = await Client.RehearseElectionAsync(cancellationToken);
        var change = outlook.Winner is null
            ? $"Hold an election in cluster '{outlook.Cluster}', which no node can win: {outlook.Evidence}"
            : $"Elect {outlook.Winner} as the leader of cluster '{outlook.Cluster}': {outlook.Evidence}";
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
                PgCluster.Reason.PlanStale, $"no election is needed: {leader} is the leader of cluster '{outlook.Cluster}'")
            {
                Target = leader,
                Remedy = "run Invoke-PgFailover to change the primary"
            };
        }

        if (outlook.Winner is null)
        {
            // Without a target the failover would select its own candidate, which the election has rejected.
            throw new PgClusterException(
                PgCluster.Reason.NoEligibleCandidate,
                $"no node can become the leader of cluster '{outlook.Cluster}': {outlook.Evidence}") { Target = outlook.Cluster };
        }

        var request = new FailoverRequest { Target = outlook.Winner, Force = true, Why = Reason, Actor = Caller.Name };
        var operation = await Client.PrepareAsync(request, cancellationToken);
        await new OperationPrompt(pipeline, operation, $"Election in {outlook.Cluster}")
        {
            Summary = report => report.Error is null
                ? $"{report.NewPrimary} is now the leader of '{report.Cluster}'."
                : $"{outlook.Winner} did not become the leader of '{report.Cluster}': {report.Error}.",
        }.CarryOutAsync(cancellationToken);
    }
}
