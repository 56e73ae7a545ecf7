using PgCluster.Engine.Access;
using PgCluster.Engine.Operations;

namespace PgCluster.Engine.Features.Settings;

/// <summary>
/// Finds the managed rules of pg_hba.conf that have no effect on a pooler's logins, because the generated rule for that pooler comes before
/// them. Older versions of the agent wrote such files.
/// </summary>
internal static class AccessBypassCheckup
{
    public const string Name = "AccessBypass";

    private static readonly PreflightCheck Passed = new(Name, CheckStatus.Passed, "the rules for poolers hide no managed rule");

    public static async Task<IReadOnlyList<PreflightCheck>> RunAsync(
        ClusterScope cluster, ClusterView view, CancellationToken cancellationToken)
    {
        string[] nodes = [.. view.Nodes.Where(node => node is { AcceptsConnections: true, Settings: not null }).Select(node => node.Name)];
        if (nodes.Length == 0 || !view.Store.HasQuorum)
        {
            return [];
        }

        if (await JudgeStoredRulesAsync(cluster, cancellationToken) is { } decided)
        {
            return decided;
        }

        var (servers, unread) = await SettingsSurvey.AskAsync(
            cluster, nodes, NodeInspection.StepTimeout, (agent, ct) => agent.ReadAsync(ct), cancellationToken);
        PreflightCheck[] problems =
        [
            .. from node in servers
               from admission in ManagedAccess.Bypasses(SettingsAssessment.RulesIn(node.Value), node.Value.Addresses)
               select new PreflightCheck(Name, CheckStatus.Failed, $"{node.Key} admits {admission}",
                   "upgrade all agents, and store the rules again with Set-PgClusterAccess", Reason.InvalidConfiguration),
            .. unread.Select(node => new PreflightCheck(
                Name, CheckStatus.Warning, $"could not read pg_hba.conf of {node.Key}: {node.Value.Message}", "check the agent log")),
        ];
        return problems.Length > 0 ? problems : [Passed];
    }

    /// <summary>
    /// The result, or null if the agents must be asked. No managed rule can be hidden unless another kind of rule follows a catch-all,
    /// which is a rejection of all roles on all databases.
    /// </summary>
    private static async Task<PreflightCheck[]?> JudgeStoredRulesAsync(ClusterScope cluster, CancellationToken cancellationToken)
    {
        try
        {
            if (SettingsRecord.Read(await cluster.Store.GetAsync(StoreKeys.Settings, cancellationToken))?.Current.Access is not { } access)
            {
                return [];
            }

            var rules = access.Rules.Select(HbaRule.Parse).ToArray();
            return rules.Skip(PoolerRulePosition.FirstCatchAll(rules)).All(PoolerRulePosition.IsFinal) ? [Passed] : null;
        }
        catch (Exception e) when (e is PgClusterException or FormatException)
        {
            // A caller with read-only access may see neither the stored rules nor the files, so the check is skipped. After any other
            // error, the agents are asked.
            return e is PgClusterException { Reason: Reason.AccessDenied } ? [] : null;
        }
    }
}
