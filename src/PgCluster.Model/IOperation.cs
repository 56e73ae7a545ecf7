namespace PgCluster;

/// <summary>A change that is planned and has not begun. It runs once.</summary>
public interface IOperation
{
    /// <summary>What it would do. It has steps exactly when it may run and there is something to do.</summary>
    OperationPlan Plan { get; }

    /// <summary>Runs exactly the steps of the plan. What goes wrong in them is in the report.</summary>
    /// <param name="observer">Is told of each step; null for nobody.</param>
    /// <param name="cancellationToken">Asks the run to stop and undo; not heard after the point of no return.</param>
    /// <exception cref="PgClusterException">The plan is refused, has no steps or has been run; nothing was changed.</exception>
    Task<OperationReport> RunAsync(IOperationObserver? observer, CancellationToken cancellationToken);
}

/// <summary>An operation that knows more than plans and reports have room for.</summary>
public interface IOperation<out T> : IOperation
{
    /// <summary>What is particular to its kind.</summary>
    T Details { get; }
}

/// <summary>What follows from plans and reports. No properties of theirs, because those are printed and written as JSON.</summary>
public static class OperationFacts
{
    extension(OperationPlan plan)
    {
        /// <summary>True when it may run and would change nothing.</summary>
        public bool HasNothingToDo => plan.Steps.Count == 0 && plan.Refusal is null;

        /// <summary>True when it moves an application to another database, or back.</summary>
        public bool IsDatabaseMove => OperationKinds.IsDatabaseMove(plan.Kind);

        /// <summary>The checks that failed, as an error; null when the plan may run.</summary>
        public PgClusterException? Refusal
        {
            get
            {
                if (plan.Checks.Where(c => c.Status == CheckStatus.Failed).ToArray() is not [var first, .. var others])
                {
                    return null;
                }

                // In a cluster one fault fails several checks. In a move each check names objects of its own.
                var more = plan.IsDatabaseMove ? string.Concat(others.Select(c => $"; {c.InOneLine()}"))
                    : others.Length > 0 ? $" (also: {string.Join(", ", others.Select(c => c.Name))})" : "";
                return new PgClusterException(
                    first.Reason, first.InOneLine() + more) { Target = plan.To ?? plan.Node ?? plan.Cluster, Remedy = first.Remedy };
            }
        }
    }

    /// <summary>The nodes on which steps of that name were done, joined by commas.</summary>
    public static string DoneOn(this OperationReport report, string step) =>
        report.Steps.Where(s => s is { Phase: StepPhase.Run, Succeeded: true } && s.Name == step).Select(s => s.Node)
            .ToArray() is [_, ..] nodes
            ? string.Join(", ", nodes)
            : "none";

    /// <summary>Name, evidence and remedy.</summary>
    public static string InOneLine(this PreflightCheck check) =>
        $"{check.Name}: {check.Evidence}{(check.Remedy.Length > 0 ? $" -- {check.Remedy}" : "")}";
}
