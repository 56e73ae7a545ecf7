using System.Globalization;
using PgCluster.Engine.Features.Delegation;
using PgCluster.Engine.Features.Settings;
using PgCluster.Engine.Operations;

namespace PgCluster.Client;

/// <summary>The PostgreSQL settings, pg_hba.conf rules and user name maps of the whole cluster.</summary>
internal sealed class SettingsClient(ClusterConnection connection, MemberSnapshots snapshots, IClusterStore store)
{
    /// <summary>Plans a change of settings or pg_hba.conf rules. Nothing changes until the operation runs.</summary>
    public async Task<IOperation<IReadOnlyList<SettingChange>>> PrepareAsync(SettingsRequest request, CancellationToken cancellationToken)
    {
        var cluster = await SettingsScopeAsync(cancellationToken);

        // A reset of settings that keep servers from starting cannot use the ordinary rollout, which needs running servers.
        if (await OfflineResetOperation.AppliesAsync(cluster, request, cancellationToken))
        {
            var reset = new OfflineResetOperation(cluster, request);
            await reset.PlanAsync(cancellationToken);
            return reset;
        }

        var change = new SettingsOperation(cluster, request);
        await change.PlanAsync(cancellationToken);

        // The primary's agent runs the change, unless it is of version 0.2.0, which would read the request differently.
        return change.HasOldPrimary
            ? change
            : new SettingsChange(DelegatedOperation.Of(change, order => order with { Settings = request }), change.Details);
    }

    /// <summary>Every setting of the nodes that respond, and a warning for each other node.</summary>
    public async Task<(IReadOnlyList<ClusterSetting> Settings, IReadOnlyList<string> Warnings)> ListAsync(
        CancellationToken cancellationToken)
    {
        var survey = await SettingsSurvey.ReadAsync(await SettingsScopeAsync(cancellationToken), cancellationToken);
        return survey.Servers.Count == 0
            ? throw survey.Unread.Values.First()
            : ([.. SettingsListing.Settings(survey, connection.Name)],
                [.. survey.Unread.Select(node => $"{node.Key} is omitted: {node.Value.Message}")]);
    }

    /// <summary>The managed rules, or those that the first change would import from the primary.</summary>
    public async Task<IReadOnlyList<ClusterAccessRule>> GetAccessAsync(CancellationToken cancellationToken)
    {
        var cluster = await SettingsScopeAsync(cancellationToken);
        var stored = SettingsRecord.Read(await store.GetAsync(StoreKeys.Settings, cancellationToken))?.Current.Access;
        return [.. SettingsListing.Rules(stored ?? await ImportAccessAsync(cluster, cancellationToken), cluster.Config)];
    }

    /// <summary>The managed lines of pg_ident.conf, or those that the first change would import from the primary.</summary>
    public async Task<IReadOnlyList<ClusterUserMap>> GetUserMapsAsync(CancellationToken cancellationToken)
    {
        var cluster = await SettingsScopeAsync(cancellationToken);
        var entry = await store.GetAsync(StoreKeys.Settings, cancellationToken);
        var maps = SettingsRecord.Read(entry, await store.GetAsync(StoreKeys.UserMaps, cancellationToken))?.Current.UserMaps;
        if (maps is null)
        {
            var (leader, server) = await ReadLeaderAsync(cluster, "pg_ident.conf", cancellationToken);
            maps = UserMapEdit.Import(leader, server);
        }

        return [.. SettingsListing.UserMaps(maps, cluster.Config.Name)];
    }

    /// <summary>
    /// The text of a settings file, with secrets masked. A part that is not managed yet is exported as it would be imported.
    /// </summary>
    /// <param name="revision">An earlier revision; null for the current one.</param>
    public async Task<string> ExportAsync(long? revision, CancellationToken cancellationToken)
    {
        var cluster = await SettingsScopeAsync(cancellationToken);
        var shown = revision is { } number ? await ReadRevisionAsync(number, cancellationToken) : SettingSecrets.Show(await CurrentAsync());
        return SettingsFile.Of(shown).ToString();

        async Task<SettingsRevision> CurrentAsync()
        {
            var survey = await SettingsSurvey.ReadAsync(cluster, cancellationToken);
            // Settings that are not managed yet are imported from the nodes, so every node must respond.
            if (survey.Record.Current.Settings is null && survey.Unread.Values.FirstOrDefault() is { } error)
            {
                throw error;
            }

            return new SettingsRevision(Number: 0)
            {
                Settings = survey.ManagedOrImported,
                Access = survey.Record.Current.Access ?? await ImportAccessAsync(cluster, cancellationToken),
                UserMaps = survey.Record.Current.UserMaps ?? await ImportUsedMapsAsync(survey, cancellationToken),
            };
        }
    }

    /// <summary>The differences between the nodes and the stored settings, and between those and a file.</summary>
    /// <param name="fileText">The text of a settings file; null for none.</param>
    public async Task<IReadOnlyList<SettingDifference>> CompareAsync(string? fileText, CancellationToken cancellationToken)
    {
        var cluster = await SettingsScopeAsync(cancellationToken);
        var survey = await SettingsSurvey.ReadAsync(cluster, cancellationToken);
        if (fileText is null && survey is { Record.Current.Number: 0, StoreIsBehind: false })
        {
            throw new PgClusterException(
                Reason.InvalidArgument, $"cluster {connection.Name} does not manage any settings, so there is nothing to compare")
            {
                Remedy = "run Get-PgClusterSetting | Where-Object Differs to compare the nodes with each other",
            };
        }

        var reference = await FindReferenceAsync(survey, cancellationToken) ?? throw survey.Unread.Values.First();
        var file = fileText is null ? null : SettingsProposal.Of(new() { FileText = fileText }, survey, cluster.Config, reference);
        return [.. file is null ? [] : SettingsDrift.OfFile(file, survey), .. SettingsDrift.OfNodes(survey, cluster.Config)];
    }

    private async Task<SettingsRevision> ReadRevisionAsync(long number, CancellationToken cancellationToken)
    {
        // AccessHistory has each revision with its values and rules, so it is searched first. Version 0.4.0 and earlier store their
        // revisions only under SettingsHistory.
        var complete = await store.ListAsync(StoreKeys.AccessHistory, cancellationToken);
        var all = await store.ListAsync(StoreKeys.SettingsHistory, cancellationToken);
        return SettingsHistory.Find(number, complete.Entries.Concat(all.Entries)) ?? throw new PgClusterException(
            Reason.InvalidArgument,
            string.Create(CultureInfo.InvariantCulture, $"cluster {connection.Name} has no revision {number} of its settings"))
        {
            Remedy = "check the number with Get-PgClusterHistory; the last 100 accepted revisions are kept",
        };
    }

    private async Task<AccessRules> ImportAccessAsync(ClusterScope cluster, CancellationToken cancellationToken)
    {
        var (leader, server) = await ReadLeaderAsync(cluster, "pg_hba.conf", cancellationToken);
        return AccessEdit.Import(leader, server, cluster.Config);
    }

    /// <summary>
    /// The maps for an export while the cluster manages none; null if the reference has no lines. The import of that file then leaves
    /// pg_ident.conf alone, and version 0.4.0 can read it.
    /// </summary>
    private async Task<UserMaps?> ImportUsedMapsAsync(SettingsSurvey survey, CancellationToken cancellationToken)
    {
        if (await FindReferenceAsync(survey, cancellationToken) is not { } node)
        {
            return null;
        }

        var server = survey.Servers[node];
        return server.MapFile is null or { Lines: [] } ? null : UserMapEdit.Import(node, server);
    }

    /// <summary>The leader if it has responded, and otherwise any node that has; null if none has.</summary>
    private async Task<string?> FindReferenceAsync(SettingsSurvey survey, CancellationToken cancellationToken)
    {
        var leader = (await store.GetLeaderAsync(cancellationToken))?.Node;
        return survey.Servers.Keys.OrderBy(node => node != leader).FirstOrDefault();
    }

    /// <param name="file">The file that the caller needs, for the error.</param>
    private async Task<(string Node, NodeConfiguration Server)> ReadLeaderAsync(
        ClusterScope cluster, string file, CancellationToken cancellationToken)
    {
        var leader = (await store.GetLeaderAsync(cancellationToken))?.Node
            ?? throw new PgClusterException(Reason.NoPrimary, $"cannot read {file} of the primary: the cluster has no leader");
        var (servers, errors) = await SettingsSurvey.AskAsync(
            cluster, [leader], NodeInspection.StepTimeout, (agent, ct) => agent.ReadAsync(ct), cancellationToken);
        return (leader, servers.GetValueOrDefault(leader) ?? throw errors[leader]);
    }

    private async Task<ClusterScope> SettingsScopeAsync(CancellationToken cancellationToken)
    {
        connection.Require(ManagerCapability.ServerControl, "managing settings and pg_hba.conf", ManagerTask.Settings);
        return (await snapshots.FromLeaderAsync(cancellationToken)).Scope;
    }

    private sealed record SettingsChange(IOperation Operation, IReadOnlyList<SettingChange> Details)
        : IOperation<IReadOnlyList<SettingChange>>
    {
        public OperationPlan Plan => Operation.Plan;

        public Task<OperationReport> RunAsync(IOperationObserver? observer, CancellationToken cancellationToken) =>
            Operation.RunAsync(observer, cancellationToken);
    }
}
