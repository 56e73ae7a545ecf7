using System.Text.RegularExpressions;

namespace PgCluster.Hosts;

/// <summary>Joins the warnings that differ only in the pooler, such as the defects of a PgBouncer version that all hosts have.</summary>
internal static partial class RepeatedWarnings
{
    public static IEnumerable<PreflightCheck> Join(IEnumerable<PreflightCheck> checks)
    {
        var groups = checks.GroupBy(check => (check.Name, check.Status, check.Remedy, Subject().Replace(check.Evidence, "")));
        foreach (var group in groups)
        {
            var first = group.First();
            string[] poolers = [.. group.Select(check => Subject().Match(check.Evidence).Groups["pooler"].Value).Distinct()];
            if (poolers.Length == 1)
            {
                yield return first;
            }
            else
            {
                var subject = $"each of the poolers {string.Join(", ", poolers)} ";
                yield return first with { Evidence = Subject().Replace(first.Evidence, subject) };
            }
        }
    }

    [GeneratedRegex(@"^pooler (?<pooler>\S+) ")]
    private static partial Regex Subject();
}
