namespace PgCluster.Engine.Operations;

/// <summary>
/// A health check that has no result while there is nothing to report. Its absence proves something only if its facts were read.
/// </summary>
internal sealed record QuietCheck(string Name)
{
    /// <summary>The check that reports a problem if the facts of this one are missing; null for none.</summary>
    public string? DependsOn { get; init; }

    /// <summary>The mildest status of <see cref="DependsOn"/> that means missing facts.</summary>
    public CheckStatus MissingFrom { get; init; } = CheckStatus.Warning;

    /// <summary>False for a node that has not supplied the facts.</summary>
    public Func<NodeObservation, bool> HasFacts { get; init; } = _ => true;

    /// <summary>What a node must have to supply them, besides a running server and a current agent; null for nothing.</summary>
    public string? Requires { get; init; }

    public static IEnumerable<QuietCheck> Named(params string[] names) => names.Select(name => new QuietCheck(name));

    /// <summary>A check of the status of every server.</summary>
    public static QuietCheck OfServers(string name) => new(name) { HasFacts = node => node is { AcceptsConnections: true, Postgres: { } } };

    /// <summary>The result for a caller who has selected this check, if <paramref name="checks"/> has none of its name.</summary>
    public PreflightCheck JudgeAbsence(ClusterView view, IReadOnlyList<PreflightCheck> checks)
    {
        if (checks.FirstOrDefault(check => check.Name == DependsOn && check.Status >= MissingFrom) is { } cause)
        {
            return CheckSelection.NotEvaluated(Name, cause);
        }

        if (view.Nodes.FirstOrDefault(node => !HasFacts(node)) is not { } unread)
        {
            return new(Name, CheckStatus.Passed, "no problem found");
        }

        var requirement = Requires is null ? "" : $"; the check also requires {Requires}";
        return new(Name, CheckStatus.Failed, $"the check was not evaluated: {unread.Name} has not reported what it needs",
            $"make sure that the server runs and its agent is current, and repeat the check{requirement}", Reason.NodeNotReady)
        {
            Node = unread.Name,
        };
    }
}
