using PgCluster.Engine.Access;
using PgCluster.Engine.Operations;

namespace PgCluster.Engine.Features.Settings;

/// <summary>Says what a change of pg_hba.conf means for the clients of the poolers, whose addresses the servers do not see.</summary>
internal static class PoolerRuleChecks
{
    private const string Name = "AccessPoolers";

    /// <summary>
    /// The poolers that take their login rules from the server's pg_hba.conf, and that respond now. Only the proxy of such a pooler reports
    /// a LoginRevision.
    /// </summary>
    public static string[] Followers(ClusterView view) =>
        [.. FailoverChecks.PoolersInUse(view).Where(p => p is { Proxy.LoginRevision: not null, Pooler.Settings: not null })
            .Select(p => p.Name)];

    public static IEnumerable<PreflightCheck> Run(ClusterView view, SettingsProposal proposal)
    {
        var before = proposal.Before.Access!.Rules;
        var next = proposal.Next.Access!.Rules;
        var followers = Followers(view);
        if (!before.SequenceEqual(next) && view.Poolers.Select(pooler => pooler.Name).Except(followers).ToArray() is [_, ..] others)
        {
            yield return new(Name, CheckStatus.Warning,
                "rules for client addresses will not apply on these poolers, which have their own rules or are down: "
                    + string.Join(", ", others),
                "change their auth_hba_file too, or let them follow the server (Get-Help about_PgGuide_existing)");
        }

        foreach (var rule in followers.Length > 0 ? next.Except(before).Select(HbaRule.Parse) : [])
        {
            var text = SettingSecrets.ShowRule(rule.Text);
            if (PoolerRules.HasPattern(rule))
            {
                yield return new(Name, PoolerRules.Refuses(rule) ? CheckStatus.Failed : CheckStatus.Warning,
                    $"the poolers cannot apply '{text}'", "name the roles, databases and networks instead of a pattern",
                    Reason.InvalidArgument);
            }
            else if (rule is { Rejects: false, Type: not "local", Database: not "replication" } && PoolerRules.Refuses(rule))
            {
                yield return new(Name, CheckStatus.Warning, $"the poolers support only passwords, and will refuse the clients of '{text}'",
                    "connect those clients directly to PostgreSQL");
            }
        }
    }
}
