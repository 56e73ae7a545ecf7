using PgCluster.Engine.Access;

namespace PgCluster.Engine.Features.Clients;

/// <summary>The answer of one daemon, or why there is none.</summary>
/// <param name="Daemon">The name of its node or pooler.</param>
internal sealed record ClientAnswer(string Daemon, ClientReport? Report, PgClusterException? Error = null);

/// <summary>Turns the daemons' reports into checks.</summary>
internal static class ClientCheckup
{
    public const string Probe = "ClientProbe";
    public const string Errors = "ClientErrors";

    private const string ProbeRemedy = "correct the other problems that are reported; "
        + "otherwise read the logs of that pooler and of the primary (Get-PgClusterLog)";

    private const string ErrorRemedy = "read a server's messages with Get-PgClusterLog -Source Postgres, and a pooler's in its logfile; "
        + "Get-PgActivity shows the statements that wait or run";

    /// <param name="routes">The results of <see cref="CallerProbe"/>.</param>
    public static IEnumerable<PreflightCheck> OfProbes(
        ClusterConfig config, IReadOnlyList<ClientAnswer> answers, IReadOnlyList<PreflightCheck> routes)
    {
        var probes = answers.SelectMany(answer => answer.Report?.Probes ?? []).ToList();
        List<PreflightCheck> checks = [.. probes.Where(probe => probe.Result.IsFailure).Select(probe => OfFailure(config, probe))];
        foreach (var same in probes.Where(probe => probe.Result.Outcome == ProbeOutcome.Unavailable).GroupBy(probe => probe.Result))
        {
            checks.Add(new(Probe, CheckStatus.Warning, $"no client probes {Poolers(same)}: {same.Key.Detail}", same.Key.Remedy ?? ""));
        }

        foreach (var same in probes.Where(probe => probe.Result.Outcome == ProbeOutcome.Skipped).GroupBy(probe => probe.Result))
        {
            checks.Add(new(Probe, CheckStatus.Warning, $"no client probes {Poolers(same)} now: {same.Key.Detail}", "repeat the check"));
        }

        var controllers = config.Poolers.Select(pooler => pooler.HostName).ToList();
        checks.AddRange(Unanswered(Probe, answers.Where(answer => controllers.Contains(answer.Daemon))));
        checks.AddRange(routes.Where(route => route.Status != CheckStatus.Passed));
        if (checks.Count == 0 && probes.Count > 0)
        {
            var verb = probes.TrueForAll(probe => probe.Result.Outcome == ProbeOutcome.Committed) ? "commits" : "reaches the primary";
            string[] parts = [$"a client {verb} through {Poolers(probes)}", .. routes.Select(route => route.Evidence)];
            checks.Add(new(Probe, CheckStatus.Passed, string.Join("; ", parts)));
        }
        else if (checks.Count == 0)
        {
            // Without poolers, the only route is an address that follows the primary.
            checks.AddRange(routes);
        }

        return checks;
    }

    public static IEnumerable<PreflightCheck> OfErrors(IReadOnlyList<ClientAnswer> answers)
    {
        var evidence = answers.SelectMany(answer => answer.Report?.Evidence ?? []).ToList();
        List<PreflightCheck> checks = [.. OfFailures(evidence)];
        foreach (var same in evidence.Where(one => one.Gap is not null).GroupBy(one => one.Gap!, one => one.Source))
        {
            checks.Add(new(Errors, CheckStatus.Warning,
                $"the errors of the clients of {ServingRule.Listed(same)} are unknown: {same.Key.Cause}", same.Key.Remedy));
        }

        checks.AddRange(Unanswered(Errors, answers));
        if (checks.Count == 0 && evidence.Count > 0)
        {
            checks.Add(new(Errors, CheckStatus.Passed, "no clients keep getting errors from a pooler or a server, or keep waiting"));
        }

        return checks;
    }

    /// <summary>The outages that the reports show, for a notification.</summary>
    public static ClientOutages FindOutages(ClusterConfig config, IReadOnlyList<ClientAnswer> answers)
    {
        var reports = answers.Select(answer => answer.Report).OfType<ClientReport>().ToList();
        var evidence = reports.SelectMany(report => report.Evidence).ToList();
        var probes = reports.SelectMany(report => report.Probes).Where(probe => probe.FailingSince is not null).ToList();
        var failed = OfFailures(evidence).Where(check => check.Status == CheckStatus.Failed).ToList();
        return new(
            [.. probes.Select(probe => OfFailure(config, probe)).Concat(failed).Select(check => check.Evidence)],
            [.. probes.Select(probe => probe.Pooler).Union(failed.Select(check => string.Join('/', check.Objects)))],
            [.. answers.Where(answer => answer.Report is null).Select(answer => answer.Daemon)],
            evidence.Exists(one => one.Failures.Any(failure => failure.MayBeOutage)));
    }

    private static PreflightCheck OfFailure(ClusterConfig config, ProbeStatus probe)
    {
        var node = config.Poolers.FirstOrDefault(pooler => pooler.Name == probe.Pooler)?.Node;
        var since = probe.FailingSince is { } at ? $" since {at.ToUniversalTime():u}" : "";
        return new(Probe, probe.FailingSince is null ? CheckStatus.Warning : CheckStatus.Failed,
            $"a client cannot commit through pooler {probe.Pooler}{since}: {probe.Result.Detail}", ProbeRemedy, Reason.PoolerUnreachable)
        {
            Node = node is { Length: > 0 } ? node : null,
        };
    }

    /// <summary>
    /// One check for each distinct failure, with all servers and poolers that report it, and the earliest of their times.
    /// </summary>
    private static IEnumerable<PreflightCheck> OfFailures(IEnumerable<ClientEvidence> evidence) =>
        from source in evidence
        from failure in source.Failures
        group (source.Source, failure.Since) by failure with { Since = default, MayBeOutage = false } into same
        select Describe(same.Key, same.Min(one => one.Since), same.Select(one => one.Source));

    private static PreflightCheck Describe(ClientFailure failure, DateTimeOffset since, IEnumerable<string> sources)
    {
        var role = failure.Role.Length > 0 ? $" of role {failure.Role}" : "";
        var database = failure.Database.Length > 0 ? $" in database {failure.Database}" : "";
        var subject = failure.IsOutage ? $"clients{role}{database} are failing" : $"some clients{role}{database} are failing";
        return new(Errors, failure.IsOutage ? CheckStatus.Failed : CheckStatus.Warning,
            $"{subject} at {ServingRule.Listed(sources)} since {since.ToUniversalTime():u}: {failure.Error}", ErrorRemedy)
        {
            Objects = [.. new[] { failure.Database, failure.Role }.Where(name => name.Length > 0)],
        };
    }

    private static IEnumerable<PreflightCheck> Unanswered(string name, IEnumerable<ClientAnswer> answers)
    {
        foreach (var (daemon, _, error) in answers.Where(answer => answer.Error is not null))
        {
            // An agent of version 0.4.0 refuses a reader every call that it does not know.
            var isOld = error!.Reason is Reason.NotSupportedHere or Reason.AccessDenied;
            var remedy = isOld ? "upgrade PgCluster on that host" : "start its agent or proxy, and repeat the check";
            yield return new(name, CheckStatus.Warning, $"the clients of {daemon} were not checked: {error.Message}", remedy, error.Reason)
            {
                Node = daemon,
            };
        }
    }

    private static string Poolers(IEnumerable<ProbeStatus> probes)
    {
        var names = probes.Select(probe => probe.Pooler).ToList();
        return names is [var only] ? $"pooler {only}" : $"the poolers {ServingRule.Listed(names)}";
    }
}
