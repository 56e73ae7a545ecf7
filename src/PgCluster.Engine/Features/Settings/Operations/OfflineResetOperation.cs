using PgCluster.Engine.Operations;

namespace PgCluster.Engine.Features.Settings;

/// <summary>
/// Removes settings that keep servers from starting: the stored values, and those of ALTER SYSTEM on the servers that are down. It has no
/// trial and no rollout, which need running servers. The agents retry the start automatically.
/// </summary>
internal sealed class OfflineResetOperation(ClusterScope cluster, SettingsRequest request)
    : ClusterOperation(cluster, request.Why, request.Actor), IOperation<IReadOnlyList<SettingChange>>
{
    private const string Check = "SettingsReset";

    private readonly string[] _names = [.. request.Values!.Keys.Select(name => name.Trim().ToLowerInvariant())];
    private readonly string[]? _nodes = request.Nodes?.Select(cluster.Config.NodeNamed).ToArray();

    public IReadOnlyList<SettingChange> Details { get; private set; } = [];

    protected override string Purpose => "a reset of settings";

    /// <summary>True for a reset while there is no primary, or on nodes that are all down.</summary>
    public static async Task<bool> AppliesAsync(ClusterScope cluster, SettingsRequest request, CancellationToken cancellationToken)
    {
        // A null value asks for a reset. A request that sets any value, or has none, needs the ordinary rollout.
        if (request.Values?.Values.All(value => value is null) != true)
        {
            return false;
        }

        var nodes = await new ClusterObserver(cluster).ObserveNodesAsync(cancellationToken);
        var isClusterDown = !nodes.Any(n => n.IsRunningPrimary) && nodes.Any(IsDown);
        return isClusterDown || request.Nodes?.All(name => nodes.Any(n => n.Name == cluster.Config.NodeNamed(name) && IsDown(n))) == true;
    }

    public override async Task<OperationPlan> PlanAsync(CancellationToken cancellationToken)
    {
        SettingPolicy.ThrowIfRefused(_names);
        var view = await Observer.ObserveAsync(cancellationToken);
        PreflightCheck[] basics =
            [CommonChecks.Quorum(view), CommonChecks.LockFree(view), .. (_nodes ?? []).Select(node => CommonChecks.NodeKnown(view, node))];
        if (!Checkup.IsSound(basics))
        {
            return CreatePlan(view.Judged(OperationKinds.Settings, basics), () => { });
        }

        var entry = await Store.GetAsync(StoreKeys.Settings, cancellationToken);
        var record = SettingsRecord.Read(entry, await Store.GetAsync(StoreKeys.UserMaps, cancellationToken)) ?? SettingsRecord.Empty;

        // values[true] has the stored values to remove, and values[false] those that stay. Without -Node, only the values for all nodes are
        // removed.
        var values = (record.Current.Settings ?? SettingValues.Empty).Entries()
            .ToLookup(value => _names.Contains(value.Name) && (_nodes ?? [SettingValues.AllNodes]).Contains(value.Scope));
        var (altered, errors) = await SettingsSurvey.AskAsync(
            Cluster, view.Nodes.Where(n => IsDown(n) && _nodes?.Contains(n.Name) != false).Select(n => n.Name), NodeInspection.StepTimeout,
            (agent, ct) => agent.ResetAlteredAsync(_names, dryRun: true, ct), cancellationToken);
        Details =
        [
            .. values[true].Select(value => Removal(value.Scope, value.Name, SettingSecrets.Show(value.Name, value.Value))),
            .. altered.SelectMany(node => node.Value.Select(name => Removal(node.Key, name, "the value of ALTER SYSTEM"))),
        ];

        // A node has a revision that etcd does not know, so etcd was restored. A revision based on its record would undo later changes.
        var isBehind = values[true].Any() && view.Nodes.Any(n => n.Settings?.Revision > record.LastNumber);
        return CreatePlan(view.Judged(OperationKinds.Settings, [.. basics, .. Judge(errors, isBehind)]), () =>
        {
            LockStep();
            if (values[true].Any())
            {
                StoreStep(entry, record, SettingValues.Of(values[false]));
            }

            foreach (var (node, names) in altered.Where(node => node.Value.Count > 0))
            {
                Step("reset", $"remove {string.Join(", ", names)} from postgresql.auto.conf on {node}", [node], Options.FollowTimeout,
                    Guarded(async ct => string.Join(", ", await Peers.Settings(node).ResetAlteredAsync(names, dryRun: false, ct))),
                    lasting: true);
            }
        });
    }

    private static bool IsDown(NodeObservation node) => node is { AcceptsConnections: false, Postgres.RefusesAgent: false };

    private static SettingChange Removal(string node, string name, string value) => new(node, name, value, "", SettingAction.Reload);

    private IEnumerable<PreflightCheck> Judge(Dictionary<string, PgClusterException> errors, bool storeIsBehind) =>
    [
        .. errors.Select(node => new PreflightCheck(
            Check, CheckStatus.Warning, $"postgresql.auto.conf on {node.Key} was not read: {node.Value.Message}", "check that file")),
        .. _names.Except(Details.Select(change => change.Name)).Select(name => new PreflightCheck(
            Check, CheckStatus.Failed, $"no value of {name} was found for {string.Join(", ", _nodes ?? ["the whole cluster"])}",
            "check the name and -Node; a value in postgresql.conf must be corrected in that file", Reason.InvalidArgument)),
        storeIsBehind
            ? new(Check, CheckStatus.Failed, "the nodes have newer settings than etcd", "correct pgcluster.conf on the nodes")
            : new(Check, CheckStatus.Warning, "the reset cannot be tested while the servers are down",
                "when they have started, check Get-PgClusterSetting, and run Restart-PgClusterNode -PendingRestart"),
    ];

    private void StoreStep(StoreEntry? entry, SettingsRecord record, SettingValues values)
    {
        var next = record.Current with { Number = record.LastNumber + 1, Settings = values };
        var writer = new SettingsWriter(Store, entry, new(record.Current, record.Current, next, _names.ToHashSet()));
        Step("accept", $"store revision {next.Number} as the cluster's settings", null, Options.LockTimeout, Guarded(async ct =>
        {
            await writer.ExtendAsync([], Token, ct);
            await writer.AcceptAsync(Token, ct);
            return $"revision {next.Number}, without {string.Join(", ", _names)}";
        }), lasting: true);
    }
}
