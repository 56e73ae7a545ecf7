using System.CommandLine;
using System.CommandLine.Parsing;
using System.Text.RegularExpressions;
using PgCluster.Agent.Commands;

namespace PgCluster.Tests.Unit.Commands;

/// <summary>The conventions of the command line, and the command lines that scripts already contain.</summary>
public sealed partial class CommandTreeTests
{
    const string Databases = "--source postgresql://a/app --target postgresql://b/app";

    // A new command is assumed to change something until it is listed here.
    static readonly string[] ReadOnly =
    [
        "nodes list", "nodes wait", "poolers list", "poolers connection-string", "daemons list", "daemons test", "top", "watch", "check",
        "health", "quorum", "durability", "election", "history", "logs", "roles plan", "switchover status", "switchover compare",
        "switchover log", "config show", "playground list", "completion", "attach", "settings get", "settings export",
        "settings compare", "access list", "backups list", "backups ranges", "backups test", "lost-writes", "schedule list",
        "activity list",
    ];

    [Fact]
    public void Every_command_follows_the_conventions()
    {
        Assert.Empty(ReadOnly.Except(CommandList.All.Select(c => c.Path)));
        var violations = CommandList.All.SelectMany(c => Violations(c.Path, c.Command).Select(v => $"{c.Path}: {v}")).ToList();
        Assert.True(violations.Count == 0, string.Join('\n', violations));
    }

    [Fact]
    public void A_command_that_violates_the_conventions_is_detected()
    {
        var command = new Command("Wipe", "wipes it") { new Option<string>("--why") { Description = "Why." } };
        command.SetAction(_ => 0);

        Assert.Equal(
            [
                "Wipe is not lower case with dashes", "the description of Wipe is not a sentence", "needs --dry-run and --yes",
                "use --reason"
            ],
            Violations("wipe", command));
    }

    [Theory]
    [InlineData("supervise --node pg01 --config-file c.toml --rehearse-handoff", "supervise")]
    [InlineData("proxy --pooler app -c c.toml", "proxy")]
    [InlineData("observe --name w --http h:1", "observe")]
    [InlineData("nodes --json --failover-pause-timeout 3s", "nodes")]
    [InlineData("nodes suspend pg03 --why disks --for 30m --drain --drain-timeout 1m --force --dry-run -y", "nodes suspend")]
    [InlineData("nodes handover pg02 --why reboot --timeout 30 --force --dry-run --yes", "nodes handover")]
    [InlineData("nodes resume pg03", "nodes resume")]
    [InlineData(
        "node add pg04 --host h --port 1 --data-directory /d --agent h:2 --http h:3 --log-file /l --failure-domain a --weight 1 "
            + "--no-failover --no-wait --timeout 1h --reason r --dry-run --yes",
        "nodes add")]
    [InlineData("node remove pg04 --stop-server --reason r --yes", "nodes remove")]
    [InlineData("node set pg01 --weight 10 --failure-domain a --no-failover false", "nodes set")]
    [InlineData("node wait pg01 pg02 --for InRole --timeout 5m", "nodes wait")]
    [InlineData("node cancel pg01 7", "nodes cancel")]
    [InlineData("initialize --new --primary pg02 --locale C --encoding UTF8 --reason r --yes", "initialize")]
    [InlineData("host setup --node pg01 --dry-run", "host setup")]
    [InlineData("health", "health")]
    [InlineData("quorum", "quorum")]
    [InlineData("durability --survive zone", "durability")]
    [InlineData("poolers", "poolers")]
    [InlineData("poolers pause app", "poolers pause")]
    [InlineData("poolers resume app", "poolers resume")]
    [InlineData("poolers restart app --force", "poolers restart")]
    [InlineData("daemons", "daemons")]
    [InlineData("daemons upgrade supervise-pg01 --drain-timeout 5 --reason r --dry-run --yes", "daemons upgrade")]
    [InlineData("daemons rehearse proxy-app", "daemons test")]
    [InlineData("daemons stop proxy-app --drain-timeout 5 --timeout 10", "daemons stop")]
    [InlineData("daemons reload 42 --config-file c.toml", "daemons reload")]
    [InlineData("watch --all", "watch")]
    [InlineData("top --once --interval 1", "top")]
    [InlineData("check", "check")]
    [InlineData("failover --target pg02 --force --allow-data-loss --blocker-policy Abort --measure 4 --uri u --reason r -y", "failover")]
    [InlineData("election", "election")]
    [InlineData("roles plan - --voters 3 --standbys 1 --mode Relaxed --handover pg01 --max-steps 2", "roles plan")]
    [InlineData("roles adjust --max-steps 1 --reason r --dry-run", "roles adjust")]
    [InlineData("repair pg03 --method Clone --keep-copy --yes", "repair")]
    [InlineData("repair pg03 --method 2", "repair")]
    [InlineData("restart pg01 pg02 --pending", "restart")]
    [InlineData("suspend --for 30m --why patching --force", "suspend")]
    [InlineData("resume --force", "resume")]
    [InlineData(
        $"switchover define {Databases} --engine Changelog --stop Gate --schema s --exclude-table s.t --copy-schema --copy-roles "
            + "--truncate-target --verify Full --jobs 4 --no-way-back --hello-window 5 --lock-timeout 5 --leader-timeout 5",
        "switchover new")]
    [InlineData($"switchover {Databases} start --rollback --reason r --dry-run --yes", "switchover start")]
    [InlineData($"switchover status {Databases}", "switchover status")]
    [InlineData($"switchover stop {Databases} --reason r", "switchover stop")]
    [InlineData($"switchover reset {Databases}", "switchover reset")]
    [InlineData($"switchover complete {Databases}", "switchover complete")]
    [InlineData($"switchover log {Databases}", "switchover log")]
    [InlineData("history", "history")]
    [InlineData("config show", "config show")]
    [InlineData("playground up --name demo --manager native --nodes 2 --etcd-members 3 --tls --set a=1 --set b=2", "playground new")]
    [InlineData("playground down --name demo", "playground remove")]
    [InlineData("playground list", "playground list")]
    public void An_old_command_line_runs_the_same_command(string line, string path)
    {
        var parsed = CommandTree.Root.Parse(line.Split(' '));

        Assert.Empty(parsed.Errors.Select(e => e.Message));
        Assert.Same(CommandList.All.Single(c => c.Path == path).Command, parsed.CommandResult.Command);

        // A command with positional arguments would accept a removed option as a name.
        Assert.DoesNotContain(
            parsed.CommandResult.Children.OfType<ArgumentResult>().SelectMany(a => a.Tokens),
            token => token.Value.StartsWith("--", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("suspend --for 1m --why disks")]
    [InlineData("suspend --for 1m --reason disks")]
    [InlineData("node suspend pg01 --reason disks")]
    [InlineData("nodes drain pg01 --why disks")]
    [InlineData("failover --why disks")]
    public void The_options_why_and_reason_are_aliases(string line) =>
        Assert.Equal("disks", CommandTree.Root.Parse(line.Split(' ')).GetValue<string>("--reason"));

    [Theory]
    [InlineData("repair pg01 --method 7", "Rewind")]
    [InlineData("logs --source 9", "Postgres")]
    [InlineData("poolers connection-string --driver 9", "--driver")]
    [InlineData("failover --writers=-1", "negative")]
    [InlineData("suspend --for 1m", "--reason")]
    [InlineData("completion csh", "bash")]
    [InlineData("daemons stop --timeout abc", "invalid value 'abc' for --timeout")]
    [InlineData("daemons upgrade --drain-timeout 25h", "between 0 and 86400")]
    public void A_bad_value_is_a_parse_error(string line, string expected) =>
        Assert.Contains(CommandTree.Root.Parse(line.Split(' ')).Errors, e => e.Message.Contains(expected, StringComparison.Ordinal));

    [Theory]
    [InlineData("5x")]
    [InlineData("")]
    [InlineData("99999999999999999999")]
    public void Every_numeric_option_reports_an_invalid_value_as_a_parse_error(string value)
    {
        Type[] numeric = [typeof(int), typeof(long), typeof(TimeSpan)];
        var options = CommandList.All.SelectMany(c => c.Command.Options, (c, option) => (c.Path, Option: option))
            .Where(o => numeric.Contains(Nullable.GetUnderlyingType(o.Option.ValueType) ?? o.Option.ValueType))
            .ToList();

        Assert.NotEmpty(options);
        Assert.All(options, o =>
        {
            var parsed = CommandTree.Root.Parse([.. o.Path.Split(' '), o.Option.Name, value]);
            Assert.Contains(parsed.Errors, error => error.Message.Contains(o.Option.Name, StringComparison.Ordinal));
        });
    }

    static IEnumerable<string> Violations(string path, Command command)
    {
        foreach (var symbol in (Symbol[])[command, .. command.Options, .. command.Arguments])
        {
            if (!Name().IsMatch(symbol.Name))
            {
                yield return $"{symbol.Name} is not lower case with dashes";
            }

            // A sentence begins with a capital letter, and ends with a period.
            if (symbol.Description is not [var first, .., '.'] || !char.IsUpper(first))
            {
                yield return $"the description of {symbol.Name} is not a sentence";
            }
        }

        var isGroup = command.Subcommands.Count > 0;
        var changes = !isGroup && !ReadOnly.Contains(path) && !DaemonCommand.Is(command);
        if (command.Options.Contains(OperationCommand.DryRun) != changes || command.Options.Contains(OperationCommand.Yes) != changes)
        {
            yield return changes ? "needs --dry-run and --yes" : "changes nothing, but has --dry-run or --yes";
        }

        if (command.Options.Any(o => o.Name == "--why" || (o.Name == "--reason" && !o.Aliases.Contains("--why"))))
        {
            yield return "use --reason";
        }

        if (command.Options.Any(o => o.Name.EndsWith("timeout", StringComparison.Ordinal) && o.ValueType != typeof(TimeSpan?)))
        {
            yield return "a timeout must be a DurationOption";
        }

        var isPlural = command.Name is [.., not 's', 's'];
        if (isGroup && isPlural && !command.Aliases.Contains(command.Name[..^1]))
        {
            yield return "a plural needs the singular as an alias";
        }

        if (isGroup && (command.Action is not null) != command.Subcommands.Any(c => c.Name == "list"))
        {
            yield return "a group must run 'list', and only that, when no subcommand is given";
        }
    }

    [GeneratedRegex("^(--)?[a-z]+(-[a-z]+)*$")]
    private static partial Regex Name();
}
