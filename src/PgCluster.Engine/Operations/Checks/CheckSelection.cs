using System.IO.Enumeration;

namespace PgCluster.Engine.Operations;

/// <summary>Selects results of the health check by name. The names can have the wildcards * and ?.</summary>
internal static class CheckSelection
{
    // If one of these has failed, a check that is absent may not have run at all, so it must not count as passed.
    private static readonly string[] Prerequisites = ["StoreQuorum", "AgentAnswers", "ServerRuns", "OnePrimary"];

    /// <summary>A selected check that was not evaluated is returned as failed.</summary>
    /// <param name="include">Empty for all checks.</param>
    /// <exception cref="PgClusterException"><see cref="Reason.InvalidArgument"/>: no check is left.</exception>
    public static IReadOnlyList<PreflightCheck> Apply(
        CheckupFacts facts, IReadOnlyList<PreflightCheck> checks, IReadOnlyList<string> include, IReadOnlyList<string> exclude)
    {
        var absent = include
            .Where(pattern => !checks.Any(check => Matches(pattern, check.Name)))
            .SelectMany(pattern => JudgeAbsent(pattern, facts, checks));
        PreflightCheck[] selected = [.. absent.Concat(checks).Where(check => Selects(check.Name, include, exclude))];
        return selected.Length > 0 ? selected : throw new PgClusterException(Reason.InvalidArgument, "every selected check is excluded");
    }

    public static bool Selects(string name, IReadOnlyList<string> include, IReadOnlyList<string> exclude) =>
        (include.Count == 0 || include.Any(pattern => Matches(pattern, name))) && !exclude.Any(pattern => Matches(pattern, name));

    /// <summary>The failure of a selected check whose facts are missing for this cause.</summary>
    public static PreflightCheck NotEvaluated(string name, PreflightCheck cause) => cause with
    {
        Name = name,
        Status = CheckStatus.Failed,
        Evidence = $"the check was not evaluated: {cause.Evidence}",
        CausedBy = cause.Name,
    };

    /// <summary>The results for a pattern that matches none of the checks.</summary>
    private static IEnumerable<PreflightCheck> JudgeAbsent(string pattern, CheckupFacts facts, IReadOnlyList<PreflightCheck> checks)
    {
        if (checks.FirstOrDefault(check => check.Status == CheckStatus.Failed && Prerequisites.Contains(check.Name)) is { } cause)
        {
            return [NotEvaluated(pattern, cause)];
        }

        var quiet = QuietChecks.Of(facts).Where(check => Matches(pattern, check.Name)).ToList();
        if (quiet.Count > 0)
        {
            return quiet.Select(check => check.JudgeAbsence(facts.View, checks));
        }

        return
        [
            new(pattern, CheckStatus.Failed, $"no check named {pattern} was evaluated for this cluster",
                "check the spelling, and that the cluster uses the feature; Test-PgCluster -Detailed lists its checks",
                Reason.InvalidArgument),
        ];
    }

    private static bool Matches(string pattern, string name) => FileSystemName.MatchesSimpleExpression(pattern, name);
}
