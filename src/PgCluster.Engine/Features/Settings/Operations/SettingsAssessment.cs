using PgCluster.Engine.Access;
using PgCluster.Engine.Features.Maintenance;
using PgCluster.Engine.Operations;
using PgCluster.Engine.Replication;

namespace PgCluster.Engine.Features.Settings;

/// <summary>What a proposal changes on each node, and in which order.</summary>
internal sealed class SettingsAssessment
{
    /// <summary>The name under which a rule of pg_hba.conf is listed among the settings.</summary>
    public const string AccessName = "pg_hba";

    /// <summary>The same for a line of pg_ident.conf.</summary>
    public const string UserMapName = "pg_ident";

    public SettingsAssessment(
        ClusterView view, ClusterConfig config, SettingsSurvey survey, SettingsProposal proposal,
        IReadOnlyDictionary<string, SettingsTrial> trials, bool restarts)
    {
        Nodes =
        [
            .. view.Nodes.Where(node => survey.Servers.ContainsKey(node.Name))
                .OrderBy(node => (node.IsRunningPrimary, node.Node.SyncState is SyncState.Sync or SyncState.Quorum))
                .Select(node => node.Name),
        ];
        SettingChange[] changes =
            [.. Nodes.SelectMany(node => ChangesOf(node, survey.Servers[node], proposal, trials.GetValueOrDefault(node)))];
        var pending = changes.Where(change => change.Action == SettingAction.Restart).ToLookup(change => change.Node);

        // Plan the restarts for the cluster as it will be after the reload.
        (RestartPlan, Restarts) = RestartChecks.Assess(
            view with { Nodes = [.. view.Nodes.Select(node => WithPending(WithoutObstacles(node, changes), pending[node.Name]))] },
            new() { Nodes = restarts ? [.. pending.Select(node => node.Key)] : [] }, config.Failover, mayRepeat: true);
        var order = Restarts.Nodes.Select(restart => restart.Node).Union(Nodes).ToList();
        Changes =
        [
            .. changes.Concat(proposal.WritesAccess ? Nodes.SelectMany(node => RulesOf(node, survey.Servers[node], proposal, config)) : [])
                .Concat(proposal.WritesUserMaps ? Nodes.SelectMany(node => UserMapsOf(node, survey.Servers[node], proposal)) : [])
                .Select(change => change with { Order = order.IndexOf(change.Node) + 1 }).OrderBy(change => change.Order),
        ];
    }

    /// <summary>The nodes that take part: asynchronous standbys, synchronous standbys, then the primary.</summary>
    public IReadOnlyList<string> Nodes { get; }

    /// <summary>The changes, with secrets masked.</summary>
    public IReadOnlyList<SettingChange> Changes { get; }

    /// <summary>The checks and targets of the restarts.</summary>
    public OperationPlan RestartPlan { get; }

    public RestartSequence Restarts { get; }

    /// <summary>The rules of a file; none if it cannot be parsed.</summary>
    public static IReadOnlyList<HbaRule> RulesIn(NodeConfiguration server)
    {
        try
        {
            return HbaRule.ParseFile(server.AccessFile);
        }
        catch (FormatException)
        {
            return [];
        }
    }

    private static IEnumerable<SettingChange> ChangesOf(
        string node, NodeConfiguration server, SettingsProposal proposal, SettingsTrial? trial)
    {
        var before = proposal.Before.Settings?.For(node);
        var next = proposal.Next.Settings?.For(node);
        foreach (var name in proposal.NamesFor(node))
        {
            // "now" is the setting on the running server, "tried" the same on the temporary server that has tested the revision, and
            // "wanted" the revision's text. The tested value is preferred, because it has PostgreSQL's spelling and includes defaults.
            var now = server.Settings.GetValueOrDefault(name);
            var tried = trial?.Settings?.GetValueOrDefault(name);
            var wanted = next?.GetValueOrDefault(name);
            var value = trial?.Settings is null ? wanted ?? "default" : tried?.Value ?? "";
            SettingAction action;
            if (value == (now?.Value ?? ""))
            {
                action = SettingAction.None;
            }
            else if ((tried ?? now)?.Context == "postmaster" || now?.Source == SettingSource.CommandLine)
            {
                action = SettingAction.Restart;
            }
            else
            {
                action = SettingAction.Reload;
            }

            // Two things can keep the change from taking effect on this node: another value from ALTER SYSTEM, or a stored value for this
            // node while only the value for all nodes changes.
            var isAltered = (tried ?? now) is { Source: SettingSource.AlterSystem } altered
                && SettingText.Normalize(altered.FileValue!, altered) != wanted;
            SettingSource? overruledBy;
            if (isAltered)
            {
                overruledBy = SettingSource.AlterSystem;
            }
            else if (proposal.Next.Settings?.Find(node, name) is not null && !proposal.Changes(node, name)
                && proposal.Changes(SettingValues.AllNodes, name))
            {
                overruledBy = SettingSource.Node;
            }
            else
            {
                overruledBy = null;
            }

            if (action != SettingAction.None || overruledBy is not null || wanted != before?.GetValueOrDefault(name))
            {
                yield return new(node, name, SettingSecrets.Show(name, now?.Value ?? ""), SettingSecrets.Show(name, value), action)
                {
                    OverruledBy = overruledBy,
                };
            }
        }
    }

    private static IEnumerable<SettingChange> RulesOf(
        string node, NodeConfiguration server, SettingsProposal proposal, ClusterConfig config)
    {
        string[] now = [.. RulesIn(server).Select(rule => rule.Text)];
        string[] next = [.. ManagedAccess.Compose(proposal.Next.Access!, config).Select(rule => rule.Text)];
        return [.. now.Except(next).Select(rule => Change(rule, "")), .. next.Except(now).Select(rule => Change("", rule))];

        SettingChange Change(string removed, string added) =>
            new(node, AccessName, SettingSecrets.ShowRule(removed), SettingSecrets.ShowRule(added), SettingAction.Reload);
    }

    private static IEnumerable<SettingChange> UserMapsOf(string node, NodeConfiguration server, SettingsProposal proposal)
    {
        var now = UserMapEdit.TextsOf(server.MapFile?.Lines);
        var next = UserMapEdit.TextsOf(proposal.Next.UserMaps!.Lines);
        return [.. now.Except(next).Select(line => Change(line, "")), .. next.Except(now).Select(line => Change("", line))];

        SettingChange Change(string removed, string added) => new(node, UserMapName, removed, added, SettingAction.Reload);
    }

    /// <summary>Removes the obstacles to a start that come from the old value of a setting. The trial has tested the new one.</summary>
    private static NodeObservation WithoutObstacles(NodeObservation node, IEnumerable<SettingChange> changes)
    {
        if (node.Inspection is not { NextStart: { } start } inspection)
        {
            return node;
        }

        var changed = changes.Where(change => change.Node == node.Name && change.Action != SettingAction.None);
        return node with { Inspection = inspection with { NextStart = start.Without(changed.Select(change => change.Name)) } };
    }

    /// <summary>The node as it will be after the reload, so that the restart rules see the new values.</summary>
    private static NodeObservation WithPending(NodeObservation node, IEnumerable<SettingChange> changes) => node.Postgres is not { } server
        ? node
        : node with
        {
            Postgres = server with
            {
                PendingSettings =
                [
                    .. changes.Select(change => new PendingSetting(change.Name, change.OldValue, change.NewValue))
                        .UnionBy(server.PendingSettings, setting => setting.Name),
                ],
            },
        };
}
