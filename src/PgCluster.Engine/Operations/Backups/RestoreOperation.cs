using System.Globalization;
using PgCluster.Engine.Rules;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Operations;

/// <summary>
/// Restores a backup next to the running cluster, and then lets it replace the cluster. After the point of no return the agents need no
/// client (<see cref="RestoreRule"/>), so the last steps only wait.
/// </summary>
internal sealed class RestoreOperation(ClusterScope cluster, RestoreRequest request, TimeZoneInfo zone)
    : ClusterOperation(cluster, request.Why, request.Actor), IOperation<RestorePlan>
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    // A node that has no job for this long is not making progress.
    private static readonly TimeSpan IdleLimit = TimeSpan.FromMinutes(2);

    private RestorePlan? _details;
    private RestoreRecord? _record;
    private bool _hasStarted;

    public RestorePlan Details => _details! with { Operation = Plan };

    /// <summary>Receives the progress of the recovery.</summary>
    public IProgress<string>? Progress { get; init; }

    /// <summary>The names in the caller's certificate; null without TLS.</summary>
    public IReadOnlyList<string>? Certificate { get; init; }

    /// <summary>The side server; null before the recovery has reached its target.</summary>
    public RestoredServer? Server { get; private set; }

    public override async Task<OperationPlan> PlanAsync(CancellationToken cancellationToken)
    {
        var (order, target) = RestoreTargetText.Read(request, Guid.NewGuid().ToString("n"), Time.GetUtcNow(), zone);
        var view = await Observer.ObserveAsync(cancellationToken);
        var node = ClusterBackups.NodeOf(view);
        var survey = await Peers.Backups(node.Name).SurveyAsync(cancellationToken);
        var choice = BackupChoice.For(order, survey);

        // A second call continues with the server that the first one left, so what was inspected is what replaces the cluster.
        var running = await Peers.Backups(node.Name).GetRecoveryAsync(cancellationToken) is { } state
            && state is { Progress: not null } or { Server: not null } && state.Order.Purpose != RecoveryPurposes.ScheduledTest
                ? state
                : null;
        var continues = running is not null && running.Order with { Id = order.Id } == order;
        var test = view.Store.HasQuorum ? (await BackupRecords.ReadAsync(Store, cancellationToken)).Test : null;
        var assessed = view.Judged(OperationKinds.Restore,
        [
            .. request.SideServer ? [] : RestoreChecks.OfReplacement(view, node, survey).Prepend(CommonChecks.Quorum(view)),
            .. !request.SideServer && RestoreChecks.OfCaller(Config, Certificate) is { } refusal ? [refusal] : (PreflightCheck[])[],
            .. RestoreChecks.OfRecovery(node, order, survey, continues ? null : running?.Order),
            RestoreChecks.OfExpiry(view),
        ]) with { Node = node.Name, To = request.SideServer ? null : node.Name };
        var server = continues ? running!.Server : null;
        _details = new()
        {
            Node = node.Name,
            Target = target,
            Label = server?.Label ?? choice.Backup.Label,
            Timeline = choice.Range.Timeline,
            Bytes = choice.Bytes,
            ExpectedSeconds = server is not null ? 0 : test is { Bytes: > 0 } ? test.RecoverySeconds * choice.Bytes / test.Bytes : null,
            Discards = request.SideServer ? "nothing"
                : node.Postgres?.SystemIdentifier is { } own && own != survey.SystemIdentifier
                    ? $"all current data of cluster {view.Cluster}"
                : $"every commit after {(server is null ? target : $"{server.RecoveredLsn}, where the side server has stopped")}",
            Operation = assessed,
        };
        return CreatePlan(assessed, () => AddSteps(view, continues ? running!.Order : order, continues));
    }

    protected override async Task<OperationReport> RunStepsAsync(IOperationObserver? observer, CancellationToken cancellationToken)
    {
        var report = await base.RunStepsAsync(observer, cancellationToken);
        return report with { Timeline = _record?.Timeline ?? report.Timeline };
    }

    private void AddSteps(ClusterView view, RecoveryOrder order, bool continues)
    {
        var node = Details.Node;
        var watch = new RecoveryWatch(Cluster, node, order.Id);
        Step("recover",
            continues
                ? $"continue with the side server on {node}"
                : $"suspend the expiry of backups, and restore backup {Details.Label} into a side server, up to {Details.Target}",
            [node], UnlimitedTimeout, async ct =>
            {
                await (continues ? Task.CompletedTask : Peers.Backups(node).StartRecoveryAsync(order, ct));
                Server = (await watch.WaitAsync(Progress, ct)).Server
                    ?? throw new PgClusterException(Reason.PlanStale, $"the side server on {node} was removed");
                return $"recovered to {Server.RecoveredLsn}"
                    + (Server.LastCommitAt is { } at ? $"; the last commit is of {RestorableRanges.Text(at)}" : "");
            },
            undo: continues ? default : ("remove the side server", _ => DiscardAsync(watch)));
        if (request.SideServer)
        {
            return;
        }

        string[] standbys = [.. view.Nodes.Where(other => other.Answers && other.Name != node).Select(other => other.Name)];
        LockStep();
        Step("replace", "record in etcd that the side server replaces the cluster (all sessions are terminated)", [node],
            CheckpointTimeout, ct => ReplaceAsync(order.Id, ct), pointOfNoReturn: true);
        Step("start", $"wait until {node} runs as the primary; its old data directory is kept", [node], UnlimitedTimeout, async ct =>
        {
            var evidence = await WaitAsync([node], NodeRole.Primary, ct);
            _hasStarted = true;
            return evidence;
        });
        Step("reinitialize", "wait until the standbys are reinitialized (synchronous commits wait for the first)", standbys,
            UnlimitedTimeout,
            ct => _hasStarted ? WaitAsync(standbys, NodeRole.Standby, ct) : Task.FromResult("skipped, because there is no primary"));
    }

    private static async Task<string> DiscardAsync(RecoveryWatch watch)
    {
        try
        {
            return await watch.DiscardAsync(null);
        }
        catch (PgClusterException e) when (e.Reason == Reason.AgentUnreachable)
        {
            return "the agent does not respond; it removes the side server when it starts again";
        }
    }

    private async Task<string> ReplaceAsync(string recovery, CancellationToken cancellationToken)
    {
        PgClusterException? error = null;
        try
        {
            _record = await Peers.Backups(Details.Node).ReplaceClusterAsync(Token, recovery, cancellationToken);
        }
        catch (PgClusterException e)
        {
            error = e;
        }

        // The agent's transaction requires the lock. Once the lock is released, the record shows for certain what has happened.
        await UnlockAsync(cancellationToken);
        if (_record is null)
        {
            var state = await ClusterState.ReadAsync(Store, Config, cancellationToken);
            _record = state.Restore?.Id == Plan.Id
                ? state.Restore
                : throw (state.Lock?.Key == Token.LockKey ? error! : error!.AsUndoSafe());
        }

        return string.Create(CultureInfo.InvariantCulture, $"the restored data is on timeline {_record.Timeline}");
    }

    /// <summary>Reads the reports in etcd, which outlast the restart of an agent.</summary>
    private async Task<string> WaitAsync(string[] nodes, NodeRole role, CancellationToken cancellationToken)
    {
        var record = _record
            ?? throw new PgClusterException(Reason.NeedsOperator, "it is unknown whether the restore was recorded in etcd");
        var busyAt = Time.GetTimestamp();
        while (true)
        {
            var reports = await Store.GetReportsAsync(cancellationToken);
            var waiting = nodes.Select(name => (Name: name, Report: reports.FirstOrDefault(report => report.Name == name)))
                .Where(node => node.Report is not { Job: null, Postgres: { State: NodeState.Running } server } || record.Replaces(server)
                    || (role == NodeRole.Primary && server.Role != role)).ToList();
            if (waiting is not [var (first, report), ..])
            {
                return $"{string.Join(", ", nodes)}: running with the restored data";
            }

            busyAt = waiting.Exists(node => node.Report?.Job is not null) ? Time.GetTimestamp() : busyAt;
            if (Time.GetElapsedTime(busyAt) > IdleLimit)
            {
                throw new PgClusterException(
                    Reason.NodeNotReady,
                    $"{first} does not run with the restored data: {report?.Postgres.Evidence ?? "its agent is down"}");
            }

            await Task.Delay(PollInterval, Time, cancellationToken);
        }
    }
}
