using System.CommandLine;
using System.Globalization;
using PgCluster.Agent.Backups;
using PgCluster.Agent.MajorUpgrade;
using PgCluster.Agent.Settings;

namespace PgCluster.Agent.Commands;

/// <summary>All commands of <c>pgcluster</c>. Help, completion, the man page and the reference page are generated from this tree.</summary>
internal static class CommandTree
{
    /// <summary>The only instance: commands share static options, and an option remembers its parents.</summary>
    public static RootCommand Root { get; } = Create();

    /// <summary>Adds other names for a command. Every name that a release has accepted must remain.</summary>
    public static Command Also(this Command command, params string[] aliases)
    {
        foreach (var alias in aliases)
        {
            command.Aliases.Add(alias);
        }

        return command;
    }

    /// <summary>Adds the subcommand <c>list</c> to a group. The group runs the same action when no subcommand is given.</summary>
    public static Command WithList(this Command group, string description, Func<ParseResult, CancellationToken, Task<int>> action)
    {
        var list = new Command("list", description);
        list.SetAction(action);
        group.SetAction(action);
        group.Subcommands.Insert(0, list);
        return group;
    }

    /// <summary>The enum of an option that takes one or more of its names; null for any other option.</summary>
    public static Type? ChoicesOf(Option option) =>
        (option.ValueType.GetElementType() ?? option.ValueType) is { IsEnum: true } type ? type : null;

    private static RootCommand Create()
    {
        var root = new RootCommand("High availability for PostgreSQL: the agent, and the command-line client.")
        {
            NodesCommand.Create(),
            PoolersCommand.Create(),
            DaemonsCommand.Create(),
            TopCommand.Create(),
            WatchCommand.Create(),
            CheckCommand.Create(),
            HealthCommand.Create(),
            QuorumCommand.Create(),
            DurabilityCommand.Create(),
            ElectionCommand.Create(),
            HistoryCommand.Create(),
            LogsCommand.Create(),
            ActivityCommand.Create(),
            ReportCommand.Create(),
            FailoverCommand.Create(),
            RestartCommand.Create(),
            SettingsCommand.Create(),
            AccessCommand.Create(),
            RepairCommand.Create(),
            BackupCommand.Create(),
            RestoreCommand.Create(),
            RestoreCommand.CreateComplete(),
            MajorUpgradeCommand.Create(),
            LostWritesCommand.Create(),
            AttachCommand.Create(),
            ScheduleCommand.Create(),
            MaintenanceCommand.Create(),
            SuspendCommand.Create(),
            SuspendCommand.CreateResume(),
            RolesCommand.Create(),
            SwitchoverCommand.Create(),
            InitializeCommand.Create(),
            ReleaseCommand.Create(),
            HostCommand.Create(),
            CertificatesCommand.Create(),
            ConfigCommand.Create(),
            PlaygroundCommand.Create(),
            CompletionCommand.Create(),
            SuperviseCommand.Create(),
            ProxyCommand.Create(),
            ObserveCommand.Create(),
        };
        ConfigurationOptions.AddTo(root);
        RefuseUndefinedChoices(root);
        return root;
    }

    /// <summary>The parser accepts any number for an enum, so <c>--method 7</c> would otherwise reach the operation.</summary>
    private static void RefuseUndefinedChoices(Command command)
    {
        foreach (var option in command.Options)
        {
            if (ChoicesOf(option) is { } type)
            {
                option.Validators.Add(result =>
                {
                    foreach (var token in result.Tokens.Where(
                        t => int.TryParse(t.Value, CultureInfo.InvariantCulture, out var number) && !Enum.IsDefined(type, number)))
                    {
                        result.AddError(
                            $"invalid value '{token.Value}' for {option.Name}; expected one of {string.Join(", ", Enum.GetNames(type))}");
                    }
                });
            }
        }

        foreach (var subcommand in command.Subcommands)
        {
            RefuseUndefinedChoices(subcommand);
        }
    }
}
