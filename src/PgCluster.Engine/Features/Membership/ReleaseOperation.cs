using PgCluster.Engine.Features.Maintenance;
using PgCluster.Engine.Features.Settings;
using PgCluster.Engine.Operations;

namespace PgCluster.Engine.Features.Membership;

/// <summary>
/// Ends the management of a cluster while its servers keep running. The agents do the work when they see <see cref="StoreKeys.Released"/>,
/// so a second run finishes an interrupted one.
/// </summary>
internal sealed class ReleaseOperation(ClusterScope cluster, ReleaseRequest request) : ClusterOperation(cluster, request.Why, request.Actor)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    // The keys that the step "forget" deletes.
    private static readonly string[] Records =
    [
        StoreKeys.Cluster, StoreKeys.LastLeader, StoreKeys.LeaderHeartbeat, StoreKeys.StandbyLease, StoreKeys.Synchronous,
        StoreKeys.Operation, StoreKeys.Roles, StoreKeys.Settings, StoreKeys.Suspended, StoreKeys.Restore, StoreKeys.Inherited,
        StoreKeys.Silences, StoreKeys.AddressSilences, StoreKeys.AbandonedTimeline, StoreKeys.UserMaps,
    ];

    private ClusterState? _state;
    private bool _hasAgentsReleased;

    protected override string Purpose => Plan.Kind;

    private string[] All => [.. Config.Nodes.Select(n => n.Name)];

    public override async Task<OperationPlan> PlanAsync(CancellationToken cancellationToken)
    {
        var view = await Observer.ObserveAsync(cancellationToken);
        _state = view.Store.HasQuorum ? await ClusterState.ReadAsync(Store, Config, [StoreKeys.Settings], cancellationToken) : null;
        return CreatePlan(view.Judged(OperationKinds.Release, Checks(view)), () =>
        {
            LockStep();
            Step("release", "record the release in etcd; there is no automatic failover from then on", null, Config.Etcd.Timeout,
                Guarded(RecordReleaseAsync), pointOfNoReturn: true);
            Step("clean", "wait until each agent has dropped its slots and moved its settings to postgresql.conf", All,
                2 * Options.FollowTimeout, UntilReleasedAsync);
            Step("forget", "delete the cluster's state from etcd, except for its history, its members and its backup records", null,
                Options.FollowTimeout, ForgetAsync, isRetried: true);
        });
    }

    private PreflightCheck[] Checks(ClusterView view)
    {
        PreflightCheck[] common =
        [
            CommonChecks.Quorum(view), CommonChecks.LockFree(view),
            .. FailoverChecks.Agents(view, new(), null)
                .Select(c => c.Status == CheckStatus.Passed ? c : c with { Remedy = "start the agent, or remove the node first" }),
            .. VersionChecks.CurrentAgents(view.Nodes.Select(n => (n.Name, n.Node.AgentVersion)), "release its server"),
        ];
        return _state switch
        {
            // Either etcd has no quorum, which the common checks report, or this run finishes an interrupted release.
            null or { Cluster: not null, IsReleased: true } => common,
            { Cluster: null } => [new("Initialized", CheckStatus.Failed, "PgCluster does not manage this cluster",
                "there is nothing to release", Reason.NotInitialized)],
            _ => [.. common, RestartChecks.Leader(view), .. Servers(view), .. Consequences(view)],
        };
    }

    private static IEnumerable<PreflightCheck> Servers(ClusterView view) => view.Nodes
        .Where(n => n.Postgres is { } server
            && (n.Node.Job is not null || !server.RunsAsIntended))
        .Select(n => new PreflightCheck("StandbyStreams", CheckStatus.Failed, $"{n.Name} is {n.Node.State}: {n.Node.Evidence}",
            "repair or remove this node first", Reason.PostgresUnavailable));

    private IEnumerable<PreflightCheck> Consequences(ClusterView view)
    {
        if (view.Redirect is { } redirect)
        {
            yield return new(
                "ClientsElsewhere", CheckStatus.Warning, $"database move {redirect.RunId} has repointed the poolers to {redirect}",
                "change the pooler templates before another manager points the poolers to the primary");
        }

        if (Config.Backup.IsEnabled)
        {
            yield return new("Backups", CheckStatus.Warning, "the agents take no more backups",
                "schedule pgBackRest yourself, and copy archive_mode, archive_command and restore_command to the next manager");
        }

        if (SettingsRecord.Read(_state![StoreKeys.Settings]) is { Current.Number: > 1 })
        {
            yield return new("Settings", CheckStatus.Warning, "the cluster's settings have been changed since they were imported",
                "copy the changes to the next manager, which rewrites postgresql.conf, pg_hba.conf and pg_ident.conf; "
                    + "see Export-PgClusterSetting");
        }
    }

    private async Task<string> RecordReleaseAsync(CancellationToken cancellationToken)
    {
        var commit = await Store.CommitAsync(
            [
                _state!.Unchanged(StoreKeys.Cluster), new StoreCondition.CreateRevisionIs(Token.LockKey, Token.LockRevision),
                // A first run requires the leader of the plan. A repeated run needs no leader.
                .. _state.IsReleased
                    ? []
                    : new[] { new StoreCondition.CreateRevisionIs(StoreKeys.Leader, _state[StoreKeys.Leader]?.CreateRevision ?? 0) },
            ],
            [new StoreOperation.Put(StoreKeys.Released, Actor)], cancellationToken);
        return commit.Succeeded
            ? $"released by {Actor}"
            : throw new PgClusterException(Reason.PlanStale, "the leader changed after planning") { IsUndoSafe = true };
    }

    private async Task<string> UntilReleasedAsync(CancellationToken cancellationToken)
    {
        var left = All;
        try
        {
            while (left.Length > 0)
            {
                await Task.Delay(PollInterval, Time, cancellationToken);
                var reports = await Store.GetReportsAsync(cancellationToken);
                left = [.. All.Except(reports.Where(r => r.IsReleased == true).Select(r => r.Name))];
            }
        }
        catch (OperationCanceledException e)
        {
            throw new PgClusterException(
                Reason.StepTimeout, $"the agent of {string.Join(", ", left)} has not finished; check its log, and run the release again",
                e);
        }

        _hasAgentsReleased = true;
        return "no server has a slot or a setting of the agents";
    }

    private async Task<string> ForgetAsync(CancellationToken cancellationToken)
    {
        if (!_hasAgentsReleased)
        {
            return "skipped: the agents need these records to finish";
        }

        var lists = await Task.WhenAll(
            Store.ListAsync(StoreKeys.Scheduled, cancellationToken), Store.ListAsync(StoreKeys.SuspendedNodes, cancellationToken));
        string[] keys = [.. Records, Keys.Primary, .. lists.SelectMany(list => list.Entries).Select(entry => entry.Key)];
        await Store.CommitAsync([], [.. keys.Select(key => new StoreOperation.Delete(key))], cancellationToken);
        return "stop and disable the agents, then start the next manager";
    }
}
