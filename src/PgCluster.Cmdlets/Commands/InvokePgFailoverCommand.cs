using System.Globalization;
using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Runs a planned failover to another node, which other PostgreSQL tools call a *switchover*.</summary>
[Cmdlet(VerbsLifecycle.Invoke, "PgFailover", SupportsShouldProcess = true, ConfirmImpact = ConfirmImpact.High)]
[OutputType(typeof(OperationReport), typeof(PlanStep), typeof(ScheduledOperation))]
public sealed class InvokePgFailoverCommand : FailoverCmdlet
{
    /// <inheritdoc cref="MembershipCmdlet.Reason"/>
    [Parameter]
    [ValidateNotNull]
    public string Reason { get; set; } = "";

    /// <summary>
    /// Schedules the operation for this time, and returns at once. The leader's agent checks the cluster again and runs it then. See
    /// <c>Get-PgScheduledOperation</c>.
    /// </summary>
    [Parameter]
    public DateTimeOffset? At { get; set; }

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        if (At is { } at)
        {
            await SchedulePrompt.RunAsync(
                pipeline, Cluster, await Cluster.Schedule.PlanAsync(Request(Reason), at, cancellationToken), cancellationToken);
            return;
        }

        var operation = await Cluster.PrepareAsync(Request(Reason), cancellationToken);
        var plan = operation.Plan;
        await new OperationPrompt(pipeline, operation, $"Failover of {plan.Cluster}{From(plan)} to {plan.To}")
        {
            Change = Describe(plan), Summary = Summary, OnStop = ("failover", "the completed steps will be undone"),
        }.RunAsync(cancellationToken);
    }

    private static string From(OperationPlan plan) => plan.From is null ? "" : $" from {plan.From}";

    private static string Summary(OperationReport report) => report.Outcome switch
    {
        OperationOutcome.Succeeded => $"The failover of '{report.Cluster}' succeeded: {report.NewPrimary} is the primary.",
        OperationOutcome.RolledBack =>
            $"The failover of '{report.Cluster}' was rolled back, and {report.NewPrimary ?? "no node"} is the primary: {report.Error}.",
        _ => $"The failover of '{report.Cluster}' needs an operator: {report.Error}.",
    };

    private static string Describe(OperationPlan plan)
    {
        var candidate = plan.Candidates.FirstOrDefault(c => c.Node == plan.To);
        return string.Create(
            CultureInfo.InvariantCulture,
            $"{(plan.Forced ? "FORCED: move the primary" : "Move the primary")} of cluster '{plan.Cluster}'{From(plan)} "
                + $"to {plan.To}{(candidate is { Reasons.Count: > 0 } ? $" ({string.Join("; ", candidate.Reasons)})" : "")}: "
                + $"{OperationPrompt.CountSteps(plan)}{(plan.Forecast is null ? "" : $"; {plan.Forecast}")}");
    }
}
