using System.CommandLine;
using PgCluster.Agent.Commands;

namespace PgCluster.Tests.Unit.Commands;

/// <summary>The command tree as a flat list.</summary>
static class CommandList
{
    /// <summary>Every command with its path, such as "nodes add", in the order of the help.</summary>
    public static IReadOnlyList<(string Path, Command Command)> All { get; } = [.. Below(CommandTree.Root, "")];

    static IEnumerable<(string, Command)> Below(Command parent, string prefix) =>
        parent.Subcommands.SelectMany(command => Below(command, $"{prefix}{command.Name} ").Prepend((prefix + command.Name, command)));
}
