using System.CommandLine;
using System.Globalization;
using PgCluster.Agent.Daemons;
using PgCluster.Client;
using PgCluster.Engine.Features.Daemons;

namespace PgCluster.Agent.Commands;

/// <summary><c>pgcluster daemons [upgrade|test|stop|reload]</c>.</summary>
internal static class DaemonsCommand
{
    public static Command Create()
    {
        var command = new Command("daemons", "Lists and manages the agents, proxies and observers.")
        {
            Upgrade().Also("update"), Rehearse().Also("rehearse"), Stop().WithDryRun(), Reload().WithDryRun(),
        };
        return command.WithList("Lists the running daemons with their process ID and version.", async (parsed, cancellationToken) =>
        {
            await using var cluster = ConfigurationOptions.Open(parsed);
            var daemons = await FindAsync(cluster, names: null, cancellationToken);
            if (parsed.GetValue(ConfigurationOptions.Json))
            {
                Output.Json(daemons, OutputJson.Indented.Daemons);
            }
            else
            {
                Output.Table(
                    ["Name", "Machine", "Pid", "State", "Version", "Connections", "Detail"],
                    daemons.Select(d => (string[])
                    [
                        d.Name, d.Machine, d.Pid.ToString(CultureInfo.InvariantCulture), d.State.ToString(), d.Version,
                        d.Connections.ToString(CultureInfo.InvariantCulture),
                        d.Error ?? string.Join(", ", d.Listeners),
                    ]));
            }

            return ExitCodes.Done;
        }).Also("daemon");
    }

    private static Command Upgrade()
    {
        var names =
            new Argument<string[]>("daemon") { Description = "Daemon names. Default: all daemons.", Arity = ArgumentArity.ZeroOrMore };
        var drain = UpToADay("--drain-timeout", "How long an old process may serve its open streams. Default: agent.drain_timeout.");
        var command = new Command(
            "upgrade", "Upgrades daemons in place to the installed version, one at a time and the primary's agent last.")
        {
            names, drain, OperationCommand.Why, OperationCommand.DryRun, OperationCommand.Yes
        };
        command.SetAction(async (parsed, cancellationToken) =>
        {
            await using var cluster = ConfigurationOptions.Open(parsed);
            var request = new DaemonUpgradeRequest
            {
                Names = parsed.GetValue(names) is { Length: > 0 } given ? given : null,
                DrainTimeout = parsed.GetValue(drain),
                Why = parsed.GetValue(OperationCommand.Why)!,
                Actor = Caller.Name,
            };
            var operation = await cluster.PrepareAsync(request, cancellationToken);

            // Plan.Node lists the daemons to upgrade.
            if (operation.Plan is { Refusal: null, Node: null })
            {
                throw NoneRunning(cluster, request.Names);
            }

            return await new OperationCommand(parsed, operation)
            {
                Summary = report =>
                    $"{report.Outcome}: replaced {report.DoneOn(StepNames.Follow)}; {report.DurationSeconds:0.000} s in total.",
            }.RunAsync(cancellationToken);
        });
        return command;
    }

    private static Command Rehearse()
    {
        var names =
            new Argument<string[]>("daemon") { Description = "Daemon names. Default: all daemons.", Arity = ArgumentArity.ZeroOrMore };
        var command = new Command(
            "test", "Tests whether the installed version could replace the running daemons. Exits with code 3 if not.") { names };
        command.SetAction(async (parsed, cancellationToken) =>
        {
            await using var cluster = ConfigurationOptions.Open(parsed);
            var rehearsals = new List<DaemonRehearsal>();
            foreach (var daemon in await FindRunningAsync(cluster, parsed.GetValue(names), cancellationToken))
            {
                rehearsals.Add(await cluster.Daemons.RehearseAsync(daemon, cancellationToken));
            }

            if (parsed.GetValue(ConfigurationOptions.Json))
            {
                Output.Json(rehearsals, OutputJson.Indented.Rehearsals);
            }
            else
            {
                Output.Table(
                    ["Name", "Machine", "Succeeded", "Version", "NewVersion", "Detail"],
                    rehearsals.Select(r => (string[])[r.Name, r.Machine, r.Succeeded ? "yes" : "no", r.Version, r.NewVersion, r.Detail]));
            }

            return rehearsals.All(r => r.Succeeded) ? ExitCodes.Done : ExitCodes.Refused;
        });
        return command;
    }

    private static Command Stop()
    {
        var name = new Argument<string>("daemon") { Description = "The daemon's name." };
        var drain = UpToADay("--drain-timeout", "First stop accepting connections, and let open calls finish for up to this long.");
        var timeout = UpToADay("--timeout", "How long to wait for the daemon to exit, after any drain. Default: 2m.");
        var command = new Command("stop", "Stops a daemon cleanly.") { name, drain, timeout };
        command.SetAction(async (parsed, cancellationToken) =>
        {
            await using var cluster = ConfigurationOptions.Open(parsed);
            var daemons = await FindRunningAsync(cluster, [parsed.GetRequiredValue(name)], cancellationToken);
            if (DryRun.IsAsked(parsed))
            {
                var kind = parsed.GetValue(drain) is null ? DaemonOrderKind.Stop : DaemonOrderKind.Drain;
                foreach (var daemon in daemons)
                {
                    if (DaemonOrderRule.Refusal(daemon, kind) is { } refusal)
                    {
                        throw refusal;
                    }
                }

                return DryRun.Show(parsed, daemons.ConvertAll(daemon => $"stop {Describe(daemon)}"));
            }

            foreach (var daemon in daemons)
            {
                await cluster.Daemons.StopAsync(
                    daemon, parsed.GetValue(drain), parsed.GetValue(timeout) ?? TimeSpan.FromMinutes(2), cancellationToken);
            }

            return ExitCodes.Done;
        });
        return command;
    }

    private static Command Reload()
    {
        var pid = new Argument<int>("pid") { Description = "The daemon's process ID ($MAINPID in a systemd unit)." };
        var timeout = UpToADay("--timeout", "How long to wait for the new process. Default: 80s.");
        var command = new Command(
            "reload", "Upgrades one daemon on this host in place, and fails if the handoff fails. systemctl reload runs this command.")
        {
            pid, timeout
        };
        command.SetAction((parsed, cancellationToken) => DaemonCommand.RunInUnitAsync("daemons reload", async () =>
        {
            var reload = new DaemonReload(new DaemonDirectory(ConfigurationOptions.Load(parsed).Config), TimeProvider.System);
            if (DryRun.IsAsked(parsed))
            {
                return DryRun.Show(parsed, $"upgrade {Describe(reload.Check(parsed.GetValue(pid)))} in place");
            }

            await reload.RunAsync(parsed.GetValue(pid), parsed.GetValue(timeout) ?? DaemonReload.DefaultTimeout, cancellationToken);
            return ExitCodes.Done;
        }));
        return command;
    }

    private static string Describe(ClusterDaemon daemon) =>
        string.Create(CultureInfo.InvariantCulture, $"{daemon.Name} (pid {daemon.Pid} on {daemon.Machine})");

    private static Option<TimeSpan?> UpToADay(string name, string help)
    {
        var option = DurationOption.Create(name, help);
        option.Validators.Add(result =>
        {
            // The result has no value if its text is invalid, which the option's parser reports.
            var times = result.Tokens.Select(token => DurationText.TryReadTyped(token.Value));
            if (times.Any(time => time < TimeSpan.Zero || time > TimeSpan.FromDays(1)))
            {
                result.AddError($"{name} must be between 0 and 86400 seconds.");
            }
        });
        return option;
    }

    private static async Task<List<ClusterDaemon>> FindRunningAsync(
        ClusterConnection cluster, string[]? names, CancellationToken cancellationToken)
    {
        var running = (await FindAsync(cluster, names, cancellationToken)).Where(d => d.State == DaemonState.Running).ToList();
        return running.Count > 0 ? running : throw NoneRunning(cluster, names);
    }

    private static PgClusterException NoneRunning(ClusterConnection cluster, IReadOnlyList<string>? names) => new(
        Reason.InvalidArgument, $"{cluster.Name} has no running daemon{(names is [_, ..] ? $" named {string.Join(" or ", names)}" : "")}")
    {
        Remedy = "run 'pgcluster daemons' to list the daemons and their states",
    };

    private static async Task<IReadOnlyList<ClusterDaemon>> FindAsync(
        ClusterConnection cluster, string[]? names, CancellationToken cancellationToken)
    {
        var (daemons, silent) = await cluster.Daemons.ListAsync(cancellationToken);
        foreach (var error in silent)
        {
            Console.Error.WriteLine($"pgcluster: could not list the daemons of a host: {error.Message}");
        }

        if (names is not { Length: > 0 })
        {
            return daemons;
        }

        var unknown = names.FirstOrDefault(name => !daemons.Any(d => string.Equals(d.Name, name, StringComparison.OrdinalIgnoreCase)));
        if (unknown is not null)
        {
            var known = string.Join(", ", daemons.Select(d => d.Name).Distinct());
            throw new PgClusterException(Reason.InvalidArgument, $"no daemon is named {unknown}; the daemons are: {known}")
            {
                Target = unknown
            };
        }

        return [.. daemons.Where(d => names.Contains(d.Name, StringComparer.OrdinalIgnoreCase))];
    }
}
