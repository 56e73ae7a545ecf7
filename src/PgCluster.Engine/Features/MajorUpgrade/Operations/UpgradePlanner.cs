using PgCluster.Engine.Features.Delegation;
using PgCluster.Engine.Features.Maintenance;
using PgCluster.Engine.Operations;

namespace PgCluster.Engine.Features.MajorUpgrade;

/// <param name="Layout">Null when there is no primary, or nothing to upgrade.</param>
internal sealed record UpgradeAssessment(ClusterView View, PreflightCheck[] Checks, PgCluster.MajorUpgrade Details, UpgradeLayout? Layout)
{
    public PauseForecast Forecast => new(FailoverChecks.PoolersInUse(View).Select(pooler => pooler.Pooler));
}

/// <summary>
/// Gathers the facts for a major upgrade from all nodes, and runs the checks. It continues after most failures, so that one plan lists
/// every obstacle.
/// </summary>
internal sealed class UpgradePlanner(ClusterScope cluster)
{
    private static readonly TimeSpan AgentTimeout = TimeSpan.FromMinutes(15);

    public async Task<UpgradeAssessment> AssessAsync(MajorUpgradeRequest request, CancellationToken cancellationToken)
    {
        var view = await new ClusterObserver(cluster).ObserveForRestartAsync(cancellationToken);
        var from = PostgresVersions.MajorOf(view.Primary?.Postgres?.ServerVersion) ?? 0;
        var details = new PgCluster.MajorUpgrade(from, request.To, 0);
        List<PreflightCheck> checks = [CommonChecks.Quorum(view), RestartChecks.Leader(view)];
        checks.AddRange(Checkup.IsSound(checks) ? [UpgradeChecks.Version(from, request.To)] : []);
        if (!Checkup.IsSound(checks) || from == request.To || view.Primary is not { } primary)
        {
            return new(view, [.. checks], details, null);
        }

        var serving = ServingChecks.OfSuccessors(await new ClusterObserver(cluster).TryServingAsync(view, cancellationToken), _ => true);
        var layout = UpgradeLayout.Of(view, primary, cluster.Config);
        var state = await ClusterState.ReadAsync(cluster.Store, cluster.Config, cancellationToken);
        var (survey, unread) = await AskAsync(primary.Name, cluster.Peers.Upgrades(primary.Name).SurveyAsync, cancellationToken);

        // The primary sorts first, so trials[0] is its result.
        var trials = await Task.WhenAll(view.Nodes.Where(node => node.Answers).OrderBy(node => node != primary)
            .Select(node => TryAsync(node.Name, request.To, survey, cancellationToken)));
        if (survey is not null)
        {
            details = details with
            {
                ExpectedPauseSeconds = PauseForecast.Estimate(survey), RollbackNode = layout.RollbackNode,
                Extensions = UpgradeDataChecks.ExtensionUpdates(survey, trials[0].Extensions),
            };
        }

        var assessment = new UpgradeAssessment(view, [], details, layout);

        // These checks concern the real upgrade, and not its rehearsal.
        PreflightCheck[] ofCutover =
        [
            CommonChecks.LockFree(view), .. UpgradeChecks.OfCluster(view, state, layout, cluster.Config), .. serving,
            .. (await Schedule.ReadAsync(cluster.Store, cancellationToken)).Select(one => UpgradeChecks.OfSchedule(one.Operation)),
            .. survey is null ? [] : UpgradeDataChecks.Run(survey, from, primary.Postgres!.Timeline, cluster.Config.Backup)
                .Concat(VersionChanges.Check(survey, from, request.To))
                .Append(assessment.Forecast.Check(details.ExpectedPauseSeconds, request.SkipRehearsal)),
        ];

        // A rehearsal may run weeks before the upgrade, so -RehearseOnly turns the failures in ofCutover into warnings.
        checks.AddRange([.. unread, .. PendingPackages.Excuse(trials.SelectMany(trial => trial.Checks), request.AwaitingPackages ?? [])]);
        checks.AddRange(survey is null ? [] : UpgradeDataChecks.OwnerCode(survey.Databases));
        checks.AddRange(request.RehearseOnly ? ofCutover.Select(Soften) : ofCutover);
        return assessment with { Checks = [.. checks.Distinct()] };
    }

    public static PreflightCheck Soften(PreflightCheck check) =>
        check.Status == CheckStatus.Failed ? check with { Status = CheckStatus.Warning } : check;

    public async Task<VersionTrial> TryAsync(string node, int version, UpgradeSurvey? survey, CancellationToken cancellationToken)
    {
        var (trial, unread) = await AskAsync(node, ct => cluster.Peers.Upgrades(node).TryAsync(version, survey, ct), cancellationToken);
        return trial ?? new(unread);
    }

    private async Task<(T? Answer, PreflightCheck[] Failure)> AskAsync<T>(
        string node, Func<CancellationToken, Task<T>> ask, CancellationToken cancellationToken)
        where T : class
    {
        using var limit = new TimeLimit(AgentTimeout, cluster.Time, cancellationToken);
        try
        {
            return (await ask(limit.Token), []);
        }
        catch (Exception e) when (e is PgClusterException || (e is OperationCanceledException && limit.IsOver))
        {
            var error = e as PgClusterException ?? new(Reason.StepTimeout, "its agent did not respond in time");
            return (null, [new("NodeExamined", CheckStatus.Failed, $"could not examine {node}: {error.Message}",
                error.Remedy ?? "correct that, and repeat the command", error.Reason) { Node = node }]);
        }
    }
}
