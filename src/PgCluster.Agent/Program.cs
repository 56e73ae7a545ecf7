using System.CommandLine;
using System.CommandLine.Invocation;
using System.CommandLine.Parsing;
using PgCluster;
using PgCluster.Agent.Commands;

// Nothing but the loop: it has to be there quickly, and stay small.
if (args is [GuardCommand.Name, var dataDirectory])
{
    return await GuardCommand.RunAsync(dataDirectory);
}

Console.SetOut(new VisibleWriter(Console.Out));
Console.SetError(new VisibleWriter(Console.Error));
var root = new RootCommand("High availability for PostgreSQL that can be scripted.")
{
    SuperviseCommand.Create(),
    ProxyCommand.Create(),
    ObserveCommand.Create(),
    NodesCommand.Create(),
    NodeCommand.Create(),
    InitializeCommand.Create(),
    HostCommand.Create(),
    HealthCommand.Create(),
    QuorumCommand.Create(),
    DurabilityCommand.Create(),
    PoolersCommand.Create(),
    DaemonsCommand.Create(),
    WatchCommand.Create(),
    TopCommand.Create(),
    CheckCommand.Create(),
    FailoverCommand.Create(),
    ElectionCommand.Create(),
    RolesCommand.Create(),
    RepairCommand.Create(),
    RestartCommand.Create(),
    SuspendCommand.Create(),
    SuspendCommand.CreateResume(),
    SwitchoverCommand.Create(),
    HistoryCommand.Create(),
    ConfigCommand.Create(),
    PlaygroundCommand.Create(),
};
ConfigurationOptions.AddTo(root);

var configuration = new InvocationConfiguration { EnableDefaultExceptionHandler = false };
try
{
    var parsed = root.Parse(args);

    // The parser takes an option that a command does not have for a name, and no name begins so.
    if (parsed.CommandResult.Children.OfType<ArgumentResult>().SelectMany(argument => argument.Tokens)
        .FirstOrDefault(word => word.Value is ['-', '-', _, ..]) is { } unknown
        && !args.Contains("--"))
    {
        throw new PgClusterException(
            Reason.InvalidArgument,
            $"'{parsed.CommandResult.Command.Name}' has no option {unknown.Value}: --help lists those that it has.");
    }

    if (DaemonCommand.Is(parsed.CommandResult.Command))
    {
        // A daemon hears signals itself. The parser would end it two seconds after the first, in the middle of its handover or drain.
        configuration.ProcessTerminationTimeout = null;
    }
    else if (parsed.CommandResult.Command.Options.Contains(OperationCommand.DryRun))
    {
        // An operation that is asked to stop undoes its steps, or goes on past its point of no return. Its own budgets end it.
        configuration.ProcessTerminationTimeout = Timeout.InfiniteTimeSpan;
    }

    var code = await parsed.InvokeAsync(configuration);
    return parsed.Action is ParseErrorAction ? ExitCodes.Usage : code;
}
catch (PgClusterException e)
{
    Console.Error.WriteLine($"pgcluster: {e.Reason}: {e.Message}{OperationOutput.Hint(e.Message, e.Remedy)}");
    return ExitCodes.Of(e.Reason);
}
catch (OperationCanceledException)
{
    Console.Error.WriteLine("pgcluster: cancelled");
    return ExitCodes.Cancelled;
}
