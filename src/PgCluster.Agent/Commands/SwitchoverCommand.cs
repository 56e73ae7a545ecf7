using System.CommandLine;
using System.Globalization;
using PgCluster.Client;

namespace PgCluster.Agent.Commands;

/// <summary><c>pgcluster switchover</c>: moves an application to another database.</summary>
internal static class SwitchoverCommand
{
    private static readonly Option<string> _source =
        new("--source") { Description = "libpq URI of the database the application came from.", Required = true, Recursive = true };
    private static readonly Option<string> _target =
        new("--target") { Description = "libpq URI of the database it goes to.", Required = true, Recursive = true };
    private static readonly Option<TimeSpan?> _helloWindow = Limit(
        "--hello-window", "How long nodes of the application may take to answer.");
    private static readonly Option<TimeSpan?> _lockTimeout = Limit("--lock-timeout", "How long to wait for writers when they are stopped.");
    private static readonly Option<TimeSpan?> _leaderTimeout = Limit(
        "--leader-timeout", "After this time without a word from a run its nodes call it off.");

    private static readonly Option<string[]> _schemas =
        new("--schema") { Description = "Only these schemas; else all.", DefaultValueFactory = _ => [] };
    private static readonly Option<string[]> _excluded =
        new("--exclude-table") { Description = "Tables to leave out, as schema.table with * and ?.", DefaultValueFactory = _ => [] };

    private static readonly Option<bool> _noOwner =
        new("--no-owner") { Description = "On the target, every object belongs to the role of --target." };

    public static Command Create() => new("switchover", "Moves an application from one database to another, and back.")
    {
        _source, _target, _helloWindow, _lockTimeout, _leaderTimeout,
        Define(), Start(), Status(), Stop(), Reset(), Complete(), Compare(), Log(),
    };

    private static Option<TimeSpan?> Limit(string name, string description)
    {
        var option = DurationOption.Create(name, description);
        option.Recursive = true;
        return option;
    }

    private static SwitchoverClient Open(ParseResult parsed)
    {
        var limits = new SwitchoverLimits();
        limits = limits with
        {
            HelloWindow = parsed.GetValue(_helloWindow) ?? limits.HelloWindow,
            LockTimeout = parsed.GetValue(_lockTimeout) ?? limits.LockTimeout,
            LeaderTimeout = parsed.GetValue(_leaderTimeout) ?? limits.LeaderTimeout,
        };
        PasswordArguments.Hide();
        return SwitchoverClient.Open(parsed.GetValue(_source)!, parsed.GetValue(_target)!, limits);
    }

    private static Command Define()
    {
        var engine = new Option<SwitchoverEngine>("--engine") { Description = "How rows are carried." };
        var stop = new Option<SwitchoverStop>("--stop") { Description = "How clients are held back." };
        var copySchema = new Option<bool>("--copy-schema") { Description = "Bring the schema over with pg_dump." };
        var copyRoles =
            new Option<bool>("--copy-roles") { Description = "Make the roles that the target's server lacks, with their passwords." };
        var truncate = new Option<bool>("--truncate-target") { Description = "Empty tables of the target that hold rows." };
        var verify = new Option<SwitchoverVerify>("--verify")
        {
            Description = "What is compared before the flip.",
            DefaultValueFactory = _ => SwitchoverVerify.Sample
        };
        var jobs = new Option<int>("--jobs") { Description = "Tables copied at the same time.", DefaultValueFactory = _ => 2 };
        var noWayBack = new Option<bool>("--no-way-back") { Description = "Do not replicate from the new database to the old one." };
        var accept = new Option<SwitchoverRisk[]>("--accept")
        {
            Description = "Checks whose failure does not refuse the move.",
            DefaultValueFactory = _ => []
        };
        var command = new Command("define", "Prepares both databases and remembers what is to be moved.")
        {
            engine, stop, _schemas, _excluded, copySchema, copyRoles, _noOwner, truncate, verify, jobs, noWayBack, accept,
        };
        command.SetAction(async (parsed, cancellationToken) =>
        {
            await using var switchover = Open(parsed);
            Show(
                await switchover.DefineAsync(
                    Scope(parsed) with
                    {
                        Engine = parsed.GetValue(engine),
                        Stop = parsed.GetValue(stop),
                        Accept = parsed.GetValue(accept)!,
                        CopySchema = parsed.GetValue(copySchema),
                        CopyRoles = parsed.GetValue(copyRoles),
                        TruncateTarget = parsed.GetValue(truncate),
                        Verify = parsed.GetValue(verify),
                        Jobs = parsed.GetValue(jobs),
                        WayBack = !parsed.GetValue(noWayBack),
                    },
                    cancellationToken),
                parsed);
            return ExitCodes.Done;
        });
        return command;
    }

    private static SwitchoverOptions Scope(ParseResult parsed) => new()
    {
        SourceUri = parsed.GetValue(_source)!,
        TargetUri = parsed.GetValue(_target)!,
        Schemas = parsed.GetValue(_schemas)!,
        ExcludedTables = parsed.GetValue(_excluded)!,
        NoOwner = parsed.GetValue(_noOwner),
    };

    private static Command Compare()
    {
        var verify =
            new Option<SwitchoverVerify>("--verify") { Description = "How much of the rows is compared as well; none by default." };
        var command = new Command("compare", "Lists what differs between the two databases. The exit code is 1 when something does.")
        {
            _schemas, _excluded, _noOwner, verify,
        };
        command.SetAction(async (parsed, cancellationToken) =>
        {
            await using var switchover = Open(parsed);
            var differences = await switchover.CompareAsync(Scope(parsed) with { Verify = parsed.GetValue(verify) }, cancellationToken);
            if (parsed.GetValue(ConfigurationOptions.Json))
            {
                Output.Json(differences, OutputJson.Indented.DatabaseDifferences);
            }
            else
            {
                Console.Out.WriteLine(
                    differences.Count == 0 ? "No differences." : string.Join(Environment.NewLine, differences.Select(Describe)));
            }

            return differences.Count == 0 ? ExitCodes.Done : ExitCodes.Failed;
        });
        return command;

        static string Describe(DatabaseDifference difference) =>
            $"{difference}{Side("source", difference.Source)}{Side("target", difference.Target)}";

        static string Side(string name, string? text) => string.IsNullOrEmpty(text) ? "" : $"\n{name}: {text}".ReplaceLineEndings("\n    ");
    }

    private static Command Start()
    {
        var rollback = new Option<bool>("--rollback") { Description = "Take the way back." };
        var command = new Command("start", "Moves the application, or goes on with a run that was interrupted.")
        {
            rollback, OperationCommand.Why, OperationCommand.DryRun, OperationCommand.Yes,
        };
        command.SetAction(async (parsed, cancellationToken) =>
        {
            await using var switchover = Open(parsed);
            ClusterConnection? cluster = null;
            var request = new MoveRequest(
                parsed.GetValue(rollback), parsed.GetValue(OperationCommand.Why)!, Caller.Name) { Cluster = () => cluster };
            var move = await switchover.PrepareAsync(request, cancellationToken);
            var needsCluster = move.Plan.NeedsCluster && !parsed.GetValue(OperationCommand.DryRun);
            await using var opened = cluster = needsCluster ? ConfigurationOptions.Open(parsed) : null;
            return await new OperationCommand(parsed, move)
            {
                Question = $"Move the application from {move.Plan.From} to {move.Plan.To}?",
                ShowJson = (report, gap) => Output.Json(new MoveOutput(report, gap), OutputJson.Indented.MoveOutput),
                Summary = report =>
                    $"{report.Outcome}: {report.NewPrimary ?? "it is not known which database"} is in charge; "
                        + $"{report.DurationSeconds:0.000} s in all, writes stood still for {report.PausedSeconds ?? 0:0.000} s.",
            }.RunAsync(cancellationToken);
        });
        return command;
    }

    private static Command Status() =>
        Simple("status", "Shows where it stands.", (switchover, cancellationToken) => switchover.GetStatusAsync(cancellationToken));

    private static Command Complete() => Simple(
        "complete", "Ends the way back: the old database is left as it is.",
        (switchover, cancellationToken) => switchover.CompleteAsync(cancellationToken));

    private static Command Reset() =>
        Simple("reset", "Undoes an interrupted move and empties the target.", async (switchover, cancellationToken) =>
        {
            await switchover.ResetAsync(cancellationToken);
            return await switchover.GetStatusAsync(cancellationToken);
        });

    private static Command Stop()
    {
        var reason =
            new Option<string>("--reason") { Description = "Why, for the log.", DefaultValueFactory = _ => $"stopped by {Caller.Name}" };
        var command = new Command("stop", "Calls off a run; the database in charge stays in charge.") { reason };
        command.SetAction(async (parsed, cancellationToken) =>
        {
            await using var switchover = Open(parsed);
            await switchover.StopAsync(parsed.GetValue(reason)!, cancellationToken);
            return ExitCodes.Done;
        });
        return command;
    }

    private static Command Log()
    {
        var command = new Command("log", "Prints what the nodes told each other.");
        command.SetAction(async (parsed, cancellationToken) =>
        {
            await using var switchover = Open(parsed);
            var log = await switchover.ReadLogAsync(after: 0, cancellationToken);
            if (parsed.GetValue(ConfigurationOptions.Json))
            {
                Output.Json(log, OutputJson.Indented.SwitchoverLog);
            }
            else
            {
                Output.Table(["Id", "Time", "Type", "Node", "Detail"], log.Select(e => (string[])
                    [
                        e.Id.ToString(CultureInfo.InvariantCulture), e.At.ToString("u", CultureInfo.InvariantCulture), e.Type,
                        e.Node?.ToString() ?? "", e.Data
                    ]));
            }

            return ExitCodes.Done;
        });
        return command;
    }

    private static Command Simple(string name, string description, Func<SwitchoverClient, CancellationToken, Task<SwitchoverStatus>> action)
    {
        var command = new Command(name, description);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            await using var switchover = Open(parsed);
            Show(await action(switchover, cancellationToken), parsed);
            return ExitCodes.Done;
        });
        return command;
    }

    private static void Show(SwitchoverStatus status, ParseResult parsed)
    {
        if (parsed.GetValue(ConfigurationOptions.Json))
        {
            Output.Json(status, OutputJson.Indented.SwitchoverStatus);
            return;
        }

        Output.Table(["", "Detail"],
        [
            ["In charge", status.InCharge],
            ["State", status.State.ToString()],
            ["Source", $"{status.SourceUri} (PostgreSQL {status.SourceVersion}, {status.SourcePointer})"],
            ["Target", $"{status.TargetUri} (PostgreSQL {status.TargetVersion}, {status.TargetPointer})"],
            ["Engine", status.Engine.ToString()],
            ["Way back", status.WayBack ? "open" : "none"],
            ["Lag", status.Lag?.ToString(CultureInfo.InvariantCulture) ?? ""],
            ["Nodes", status.Nodes.Count.ToString(CultureInfo.InvariantCulture)],
            ["Status", status.Progress?.ToString() ?? status.LastStatus],
            ["Error", status.LastError],
        ]);
    }
}
