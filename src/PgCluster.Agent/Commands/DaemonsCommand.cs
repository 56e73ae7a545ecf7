using System.CommandLine;
using System.Globalization;
using PgCluster.Agent.Daemons;
using PgCluster.Client;

namespace PgCluster.Agent.Commands;

/// <summary><c>pgcluster daemons [upgrade|rehearse|stop|reload]</c>.</summary>
internal static class DaemonsCommand
{
    public static Command Create()
    {
        var command = new Command(
            "daemons", "Shows the processes of supervise, proxy and observe.") { Upgrade(), Rehearse(), Stop(), Reload() };
        command.SetAction(async (parsed, cancellationToken) =>
        {
            await using var cluster = ConfigurationOptions.Open(parsed);
            var daemons = await FindAsync(cluster, null, cancellationToken);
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
        });
        return command;
    }

    private static Command Upgrade()
    {
        var names =
            new Argument<string[]>("name") { Description = "The daemons; all when none is named.", Arity = ArgumentArity.ZeroOrMore };
        var drain = UpToADay("--drain-timeout", "How long streams of an old process may go on; agent.drain_timeout when not given.");
        var command = new Command(
            "upgrade", "Replaces daemons by new processes of the installed program, one by one, the primary's agent last.")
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
            return await new OperationCommand(parsed, await cluster.PrepareAsync(request, cancellationToken))
            {
                Summary = report =>
                    $"{report.Outcome}: replaced {report.DoneOn(StepNames.Follow)}; {report.DurationSeconds:0.000} s in all.",
            }.RunAsync(cancellationToken);
        });
        return command;
    }

    private static Command Rehearse()
    {
        var names =
            new Argument<string[]>("name") { Description = "The daemons; all when none is named.", Arity = ArgumentArity.ZeroOrMore };
        var command = new Command(
            "rehearse", "Starts the daemons' programs to see whether they could take over; the daemons go on.") { names };
        command.SetAction(async (parsed, cancellationToken) =>
        {
            await using var cluster = ConfigurationOptions.Open(parsed);
            var rehearsals = new List<DaemonRehearsal>();
            foreach (var daemon in (await FindAsync(cluster, parsed.GetValue(names), cancellationToken))
                .Where(d => d.State == DaemonState.Running))
            {
                rehearsals.Add(await cluster.RehearseDaemonAsync(daemon, cancellationToken));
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
        var name = new Argument<string>("name") { Description = "The daemon." };
        var drain = UpToADay("--drain-timeout", "Accept nobody any more, and let what is open go on for so long first.");
        var timeout = UpToADay("--timeout", "How long it may take to end after that; 2m when not given.");
        var command = new Command("stop", "Ends a daemon in an orderly way.") { name, drain, timeout };
        command.SetAction(async (parsed, cancellationToken) =>
        {
            await using var cluster = ConfigurationOptions.Open(parsed);
            foreach (var daemon in (await FindAsync(cluster, [parsed.GetRequiredValue(name)], cancellationToken))
                .Where(d => d.State == DaemonState.Running))
            {
                await cluster.StopDaemonAsync(
                    daemon, parsed.GetValue(drain), parsed.GetValue(timeout) ?? TimeSpan.FromMinutes(2), cancellationToken);
            }

            return ExitCodes.Done;
        });
        return command;
    }

    private static Command Reload()
    {
        var pid = new Argument<int>("pid") { Description = "The daemon's process id; $MAINPID in a unit." };
        var timeout = UpToADay("--timeout", "How long to wait for the new process; 80s when not given.");
        var command = new Command(
            "reload", "Replaces one daemon of this machine, and fails unless the new process takes over.") { pid, timeout };
        command.SetAction((parsed, cancellationToken) => DaemonCommand.RunInUnitAsync("daemons reload", async () =>
        {
            var reload = new DaemonReload(new DaemonDirectory(ConfigurationOptions.Load(parsed).Config), TimeProvider.System);
            await reload.RunAsync(parsed.GetValue(pid), parsed.GetValue(timeout) ?? DaemonReload.DefaultTimeout, cancellationToken);
            return ExitCodes.Done;
        }));
        return command;
    }

    private static Option<TimeSpan?> UpToADay(string name, string help)
    {
        var option = DurationOption.Create(name, help);
        option.Validators.Add(result =>
        {
            if (result.GetValueOrDefault<TimeSpan?>() is { } time && (time < TimeSpan.Zero || time > TimeSpan.FromDays(1)))
            {
                result.AddError($"{name} takes 0 to 86400 seconds.");
            }
        });
        return option;
    }

    private static async Task<IReadOnlyList<ClusterDaemon>> FindAsync(
        ClusterConnection cluster, string[]? names, CancellationToken cancellationToken)
    {
        var (daemons, silent) = await cluster.GetDaemonsAsync(cancellationToken);
        foreach (var error in silent)
        {
            Console.Error.WriteLine($"pgcluster: cannot list the daemons of a machine: {error.Message}");
        }

        if (names is not { Length: > 0 })
        {
            return daemons;
        }

        return names.FirstOrDefault(name => !daemons.Any(d => string.Equals(d.Name, name, StringComparison.OrdinalIgnoreCase)))
            is { } unknown
            ? throw new PgClusterException(
                Reason.InvalidArgument,
                $"no daemon is named {unknown}; there are {string.Join(", ", daemons.Select(d => d.Name).Distinct())}") { Target = unknown }
            : [.. daemons.Where(d => names.Contains(d.Name, StringComparer.OrdinalIgnoreCase))];
    }
}
