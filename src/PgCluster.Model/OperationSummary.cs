namespace PgCluster;

/// <summary>What the history shows of an operation in one line.</summary>
public static class OperationSummary
{
    /// <summary>The detail of the step "apply" on nodes whose settings stay the same.</summary>
    internal const string NoChange = "loaded";

    /// <summary>The settings and rules that an operation has changed; empty for another kind, and for one that was rolled back.</summary>
    /// <param name="report">The operation.</param>
    public static string ChangeOf(OperationReport report)
    {
        ArgumentNullException.ThrowIfNull(report);
        if (report.Kind != OperationKinds.Settings || report.Outcome == OperationOutcome.RolledBack)
        {
            return "";
        }

        // The first node and the other nodes each have a step that lists their changes.
        var changes = report.Steps
            .Where(step => step is { Name: StepNames.Apply, Phase: StepPhase.Run, Succeeded: true })
            .SelectMany(step => step.Detail.Split("; "));
        return VisibleText.Of(string.Join("; ", changes.Where(change => change != NoChange).Distinct()));
    }

    /// <summary>True for what the agents record whenever a standby comes or goes, without harm to the cluster.</summary>
    internal static bool IsRoutine(OperationReport report) =>
        report is { Kind: OperationKinds.Role or OperationKinds.Synchronous, Outcome: OperationOutcome.Succeeded }
        && report.Steps.All(step => step.Name != StepNames.Degrade);
}
