namespace PgCluster.Engine.Features.MajorUpgrade;

/// <summary>
/// The changes of PostgreSQL that a trial of the new programs does not find: a setting with another meaning or default, and what the server
/// rejects only when it is used.
/// </summary>
internal static class VersionChanges
{
    private const string Name = "ChangedSettings";

    public static IEnumerable<PreflightCheck> Check(UpgradeSurvey survey, int from, int to)
    {
        if (from >= 19 || to < 19)
        {
            yield break;
        }

        if (survey.AuthenticationMethods is null)
        {
            yield return new(Name, CheckStatus.Failed, "the primary's agent does not know the changes of PostgreSQL 19",
                "upgrade PgCluster on all hosts first");
            yield break;
        }

        if (survey.AuthenticationMethods.Contains("radius"))
        {
            yield return new(Name, CheckStatus.Failed, "pg_hba.conf uses the method radius, which PostgreSQL 19 lacks",
                "replace those rules");
        }

        if (survey.NonstandardStrings is [_, ..] owners)
        {
            yield return new(Name, CheckStatus.Failed,
                $"standard_conforming_strings is off for {string.Join(", ", owners)}, which PostgreSQL 19 rejects",
                "make those applications use E'…' for escapes, and reset it with ALTER ROLE or ALTER DATABASE");
        }

        var configured = survey.ConfiguredSettings ?? new Dictionary<string, string>();
        if (configured.TryGetValue("max_locks_per_transaction", out var locks))
        {
            yield return new(Name, CheckStatus.Warning,
                $"max_locks_per_transaction is {locks}, and PostgreSQL 19 needs twice the value for the same number of locks",
                "double it before the upgrade, unless you have done so");
        }

        if (!configured.ContainsKey("jit"))
        {
            yield return new(Name, CheckStatus.Warning, "jit is off by default in PostgreSQL 19, which can slow long analytical queries",
                "set jit to on or off");
        }
    }
}
