using System.CommandLine;
using PgCluster.Client;

namespace PgCluster.Agent.Commands;

/// <summary>Resolves the nodes and operations that a command line names.</summary>
internal static class Selection
{
    private const string Last = "last";

    public static Argument<string[]> NodesArgument() =>
        new("node") { Description = "Node names. Default: all nodes.", Arity = ArgumentArity.ZeroOrMore };

    /// <param name="purpose">A sentence that ends in "an operation".</param>
    public static Option<string?> OperationOption(string purpose) =>
        new("--operation") { Description = $"{purpose}: its id from 'history --json', or '{Last}'.", HelpName = "id" };

    /// <summary>The names as the cluster spells them, or all of them if none is given.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.NodeNotFound"/>.</exception>
    public static IReadOnlyList<string> Nodes(IReadOnlyList<string> all, IReadOnlyCollection<string>? typed) => typed is not { Count: > 0 }
        ? all
        : [.. typed.Select(name => Node(all, name)).Distinct()];

    /// <exception cref="PgClusterException"><see cref="Reason.NodeNotFound"/>.</exception>
    public static string Node(IReadOnlyList<string> all, string typed) => all.Contains(typed)
        ? typed
        : all.FirstOrDefault(name => string.Equals(name, typed, StringComparison.OrdinalIgnoreCase)) ?? throw new PgClusterException(
            Reason.NodeNotFound, $"no node is named {typed}; the nodes are: {string.Join(", ", all)}") { Target = typed };

    /// <exception cref="PgClusterException"><see cref="Reason.InvalidArgument"/>: the history has no such operation.</exception>
    public static async Task<OperationReport> OperationAsync(ClusterConnection cluster, string id, CancellationToken cancellationToken) =>
        (await cluster.GetHistoryAsync(cancellationToken)).FirstOrDefault(report => id == Last || report.Id == id)
        ?? throw new PgClusterException(
            Reason.InvalidArgument, $"the history of {cluster.Name} has no operation{(id == Last ? "s" : $" with the id {id}")}")
        {
            Remedy = "run 'pgcluster history --json' to list the operations and their ids",
        };
}
