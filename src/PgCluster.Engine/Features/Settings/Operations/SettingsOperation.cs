using System.Globalization;
using PgCluster.Engine.Access;
using PgCluster.Engine.Features.Maintenance;
using PgCluster.Engine.Operations;

namespace PgCluster.Engine.Features.Settings;

/// <summary>
/// Rolls a new revision of the settings out: one standby, the other nodes, the restarts, and only then its acceptance. Until that last
/// write, the agents use the revision only while this operation holds the lock.
/// </summary>
internal sealed class SettingsOperation(ClusterScope cluster, SettingsRequest request)
    : RollingRestartOperation(cluster, request.Why, request.Actor), IOperation<IReadOnlyList<SettingChange>>
{
    public static readonly TimeSpan TrialTimeout = TimeSpan.FromMinutes(2);

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    private PlannedChange? _planned;

    public IReadOnlyList<SettingChange> Details { get; private set; } = [];

    /// <summary>True when the primary's agent is of version 0.2.0, which would read the request differently.</summary>
    public bool HasOldPrimary { get; private set; }

    protected override string NothingToDo => "the cluster already has these settings";

    protected override string Purpose => "a change of settings";

    private PlannedChange Planned => _planned ?? throw new InvalidOperationException("no change has been planned");

    private TimeSpan LoadTimeout => Options.FollowTimeout + ServingSurvey.Timeout;

    public override async Task<OperationPlan> PlanAsync(CancellationToken cancellationToken)
    {
        var view = await Observer.ObserveForRestartAsync(cancellationToken);
        PreflightCheck[] basics = [CommonChecks.Quorum(view), CommonChecks.LockFree(view), RestartChecks.Leader(view)];
        if (!Checkup.IsSound(basics))
        {
            return Refuse(basics);
        }

        var survey = await SettingsSurvey.ReadAsync(Cluster, cancellationToken);
        var primary = view.Primary!.Name;
        var proposal = survey.Servers.ContainsKey(primary) ? SettingsProposal.Of(request, survey, Config, primary) : null;
        PreflightCheck[] nodes = [.. basics, .. SettingsChecks.Nodes(survey, proposal is { Imports: true }, primary, view)];
        if (proposal is null || !Checkup.IsSound(nodes))
        {
            return Refuse(nodes);
        }

        HasOldPrimary = !survey.Servers[primary].KeepsRuleOrder;
        var (trials, errors) = await SettingsSurvey.AskAsync(
            Cluster, survey.Servers.Keys, TrialTimeout, (agent, ct) => agent.TryAsync(proposal.Next, ct), cancellationToken);
        var assessment = new SettingsAssessment(view, Config, survey, proposal, trials, !request.NoRestart);
        Details = assessment.Changes;
        view = await Observer.TryServingAsync(view, cancellationToken);
        _planned = new(proposal, new(Store, survey.Entry, proposal), new(view, proposal, Config));
        PreflightCheck[] effects = [.. Planned.Effects.Predict(Details), .. UserMapChecks.Run(survey.Servers, proposal, Config)];
        var access = proposal.WritesAccess ? AccessChecks.Run(survey, proposal, view, Config) : AccessChecks.OfUnchangedFiles(survey);
        PreflightCheck[] edits = [.. SettingsChecks.Edits(view, proposal)];
        PreflightCheck[] checks =
        [
            .. nodes, .. SettingsChecks.Values(survey, proposal, Details), .. SettingsChecks.Trials(trials, errors),
            .. SettingsChecks.CustomNames(proposal, trials), .. edits,

            // A passed check of the access rules is omitted if a predicted effect with the same name contradicts it.
            .. access.Where(check => check.Status != CheckStatus.Passed || effects.All(other => other.Name != check.Name)), .. effects,
            .. proposal.WritesAccess ? PoolerRuleChecks.Run(view, proposal) : [], .. proposal.Notes,
            .. assessment.Restarts.Nodes.Count > 0 ? assessment.RestartPlan.Checks.Except(basics) : [],
        ];

        // An unchanged content is still rolled out if etcd has lost it, a file was edited, or a server does not run with it.
        var isNeeded = !proposal.KeepsContent() || survey.StoreIsBehind || edits.Length > 0
            || Details.Any(change => change.Action == SettingAction.Reload) || assessment.Restarts.Nodes.Count > 0;
        var assessed = assessment.RestartPlan with
        {
            Kind = OperationKinds.Settings, Node = null, Checks = checks, Revision = survey.Entry?.ModRevision ?? 0,
        };
        return CreatePlan(assessed, isNeeded ? () => AddSteps(view, assessment) : () => { });

        OperationPlan Refuse(PreflightCheck[] failed) => CreatePlan(view.Judged(OperationKinds.Settings, failed), () => { });
    }

    protected override async Task RecordAsync(OperationReport report)
    {
        await SettingsReports.TryAddAsync(Store, report, Options.UndoTimeout, Time);
        await base.RecordAsync(SettingsReports.WithoutValues(report, Details));
    }

    private void AddSteps(ClusterView view, SettingsAssessment assessment)
    {
        string[] all = [.. assessment.Nodes];
        string[] first = all[..1];
        var number = Planned.Proposal.Next.Number.ToString(CultureInfo.InvariantCulture);
        LockAndRecheckSteps(view);
        Step(StepNames.Apply, $"write revision {number} on {first[0]}, reload, and verify with a new login", first, LoadTimeout,
            Guarded(ct => ApplyAsync(first, first, view, ct)), undo: ("return every node to the previous revision", _ => RevertAsync(all)));
        Step(StepNames.Apply, "do the same on the other nodes", all[1..], LoadTimeout,
            Guarded(ct => ApplyAsync(all[1..], all, view, ct)));
        RestartSteps(view, assessment.Restarts, isIrreversible: false);
        Step(StepNames.Verify, "verify that the new values are in force", all, LoadTimeout, Guarded(ct => VerifyAsync(all, ct)));
        Step("accept", $"store revision {number} as the cluster's settings", null, Options.LockTimeout, AcceptAsync, pointOfNoReturn: true,
            isRetried: true);
        var poolers = Planned.Proposal.WritesAccess ? PoolerRuleChecks.Followers(view) : [];
        Step("poolers", "wait until the poolers have loaded the rules", poolers, LoadTimeout, ct => WaitForPoolersAsync(poolers, ct));
    }

    private async Task<string> WaitForPoolersAsync(string[] poolers, CancellationToken cancellationToken)
    {
        await Time.WaitWhileAsync(async () => poolers.Except(await ListLoadedAsync()).Any(), PollInterval, cancellationToken);

        return $"the rules are in force on {string.Join(", ", poolers)}";

        async Task<IEnumerable<string>> ListLoadedAsync() =>
            (await Store.ListAsync(StoreKeys.Proxies, cancellationToken)).Entries.Select(entry => ProxyReport.FromJson(entry.Value))
                .Where(proxy => proxy?.LoginRevision >= Planned.Proposal.Next.Number).Select(proxy => proxy!.Pooler);
    }

    private async Task<string> ApplyAsync(string[] nodes, string[] reached, ClusterView view, CancellationToken cancellationToken)
    {
        await Planned.Writer.ExtendAsync(reached, Token, cancellationToken);
        await AtOnce.EachAsync(nodes, node => ConfirmAsync(view.Nodes.First(other => other.Name == node), cancellationToken));
        await AtOnce.EachAsync(
            [.. view.Nodes.Where(node => node.AcceptsConnections).Select(node => node.Name)],
            from => VerifyReplicationAsync(from, [.. nodes.Where(node => node != from)], cancellationToken));
        var changes = Details.Where(change => nodes.Contains(change.Node)).Select(Describe).Distinct();
        return string.Join("; ", changes.DefaultIfEmpty(OperationSummary.NoChange));

        // This text goes into the history, which callers with read-only access can see. It must not quote a rule or a map.
        static string Describe(SettingChange change)
        {
            if (change.Name == SettingsAssessment.UserMapName)
            {
                return change.NewValue.Length > 0 ? "added a line to a user name map" : "removed a line from a user name map";
            }

            if (change.Name != SettingsAssessment.AccessName)
            {
                return SettingSecrets.MayBeSecret(change.Name)
                    ? $"{change.Name}: changed"
                    : $"{change.Name}: '{change.OldValue}' -> '{change.NewValue}'";
            }

            if (change.NewValue.Length > 0)
            {
                return "added an access rule";
            }

            return "removed an access rule";
        }
    }

    private async Task ConfirmAsync(NodeObservation node, CancellationToken cancellationToken)
    {
        var loaded = await Peers.Settings(node.Name).ConfirmAsync(Planned.Proposal.Next.Number, cancellationToken);
        if (Planned.Proposal.WritesAccess)
        {
            Planned.Effects.VerifyRules(node.Name, loaded);
        }

        if (Planned.Proposal.WritesUserMaps)
        {
            UserMapChecks.Verify(node.Name, loaded, Planned.Proposal.Next.UserMaps!);
        }

        if (node.Serving is not null && Planned.Proposal.NamesFor(node.Name).Any())
        {
            Planned.Effects.VerifyDatabases(node.Name, await Peers.Node(node.Name).TryServingAsync(TrialScope.All, cancellationToken));
        }
    }

    /// <summary>
    /// Has one node open a new replication connection to the others, after a change of rules, maps or TLS settings. A standby that the
    /// change locks out continues to stream, so only a new connection shows the problem.
    /// </summary>
    private async Task VerifyReplicationAsync(string from, string[] upstreams, CancellationToken cancellationToken)
    {
        var matters = Planned.Proposal.WritesAccess || Planned.Proposal.WritesUserMaps
            || Details.Any(change => change.Name.StartsWith("ssl", StringComparison.Ordinal));
        if (matters && upstreams.Length > 0
            && (await Peers.Node(from).InspectServerAsync(upstreams, cancellationToken)).Connections
                .FirstOrDefault(trial => trial is { Tried: true, Error: not null }) is { } failed)
        {
            throw new PgClusterException(
                Reason.InvalidConfiguration, $"could not open a replication connection to {failed.Node}: {failed.Error}");
        }
    }

    private async Task<string> VerifyAsync(string[] nodes, CancellationToken cancellationToken)
    {
        var pending = await FindPendingAsync(nodes, Planned.Proposal.Next.Number, cancellationToken);
        if (pending.Length == 0)
        {
            return "all values are in force";
        }

        if (request.NoRestart)
        {
            return $"a restart is pending on {string.Join(", ", pending)}; run Restart-PgClusterNode -PendingRestart";
        }

        throw new PgClusterException(
            Reason.PlanStale, $"{string.Join(", ", pending)} still needs a restart, which the plan did not expect");
    }

    private async Task<string> AcceptAsync(CancellationToken cancellationToken)
    {
        await Planned.Writer.AcceptAsync(Token, cancellationToken);
        return string.Create(CultureInfo.InvariantCulture, $"revision {Planned.Proposal.Next.Number}");
    }

    /// <summary>
    /// Undoes the rollout, and restarts the standbys that run with the new values. It has its own timeout, because there may be several. It
    /// never restarts the primary, because an operator must decide when clients wait.
    /// </summary>
    private async Task<string> RevertAsync(string[] nodes)
    {
        using var limit = new CancellationTokenSource((LoadTimeout + Options.RestartTimeout) * nodes.Length, Time);
        if (!await Planned.Writer.WithdrawAsync(Token.LockRevision, limit.Token))
        {
            return "no node was changed";
        }

        var pending = await FindPendingAsync(nodes, Planned.Proposal.Fallback.Number, limit.Token, waitForStart: true);

        // If the leader has changed, one of the pending standbys may now be the primary.
        if (pending.Contains(Primary) || (pending.Length > 0 && (await Store.GetLeaderAsync(limit.Token))?.Node != Primary))
        {
            throw new PgClusterException(
                Reason.NeedsOperator,
                $"the files are reverted, but the new values are still in force on {string.Join(", ", pending)}; "
                    + "run Restart-PgClusterNode -PendingRestart");
        }

        foreach (var standby in pending)
        {
            await RestartAsync(standby);
            await StreamAsync([standby], limit.Token);
        }

        var revision = Planned.Proposal.Fallback.Number;
        return string.Create(CultureInfo.InvariantCulture, $"{string.Join(", ", nodes)} returned to revision {revision}");
    }

    /// <summary>Confirms a revision, and returns the nodes on which a changed setting waits for a restart.</summary>
    /// <param name="waitForStart">True to wait for a server that its agent is starting again.</param>
    private async Task<string[]> FindPendingAsync(
        string[] nodes, long revision, CancellationToken cancellationToken, bool waitForStart = false)
    {
        var servers = await Task.WhenAll(nodes.Select(async node =>
        {
            var began = Time.GetTimestamp();
            await Time.WaitWhileAsync(
                async () => waitForStart && !(await ServerOfAsync(node, cancellationToken)).RunsAsIntended
                    && Time.GetElapsedTime(began) < Options.RestartTimeout,
                PollInterval, cancellationToken);

            return (Node: node, (await Peers.Settings(node).ConfirmAsync(revision, cancellationToken)).Settings);
        }));
        var proposal = Planned.Proposal;
        return [.. servers.Where(s => proposal.NamesFor(s.Node).Any(name => s.Settings.GetValueOrDefault(name)?.PendingRestart == true))
            .Select(s => s.Node)];
    }

    private sealed record PlannedChange(SettingsProposal Proposal, SettingsWriter Writer, SettingsEffects Effects);
}
