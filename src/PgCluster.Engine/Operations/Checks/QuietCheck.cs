namespace PgCluster.Engine.Operations;

/// <summary>
/// A health check that has no result while there is nothing to report. Its absence proves something only if its facts were read.
/// </summary>
internal sealed record QuietCheck(string Name)
{
    /// <summary>The check that has a warning or a failure if the facts of this one are missing; null for none.</summary>
    public string? DependsOn { get; init; }

    /// <summary>False for a running node that has not supplied the facts.</summary>
    public Func<NodeObservation, bool> HasFacts { get; init; } = _ => true;

    public static IEnumerable<QuietCheck> Named(params string[] names) => names.Select(name => new QuietCheck(name));

    /// <summary>The result for a caller who has selected this check, if <paramref name="checks"/> has none of its name.</summary>
    public PreflightCheck JudgeAbsence(ClusterView view, IReadOnlyList<PreflightCheck> checks)
    {
        if (checks.FirstOrDefault(check => check.Name == DependsOn && check.Status != CheckStatus.Passed) is { } cause)
        {
            return CheckSelection.NotEvaluated(Name, cause);
        }

        if (view.Nodes.FirstOrDefault(node => node.AcceptsConnections && !HasFacts(node)) is { } unread)
        {
            return new(Name, CheckStatus.Failed, $"the check was not evaluated: {unread.Name} has not reported what it needs",
                "repeat the check after a timeout; otherwise upgrade that node's agent", Reason.AgentUnreachable) { Node = unread.Name };
        }

        return new(Name, CheckStatus.Passed, "no problem found");
    }
}
