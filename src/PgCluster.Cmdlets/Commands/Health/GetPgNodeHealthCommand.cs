using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Returns the local, consensus and administrative health of each node.</summary>
[Cmdlet(VerbsCommon.Get, "PgNodeHealth")]
[OutputType(typeof(NodeHealth))]
public sealed class GetPgNodeHealthCommand : ClusterCmdlet
{
    /// <inheritdoc cref="GetPgClusterNodeCommand.Name"/>
    [Parameter(Position = 0, ValueFromPipeline = true, ValueFromPipelineByPropertyName = true)]
    [Alias("Node")]
    [ValidateNotNullOrEmpty]
    [SupportsWildcards]
    [NameFromObject("node")]
    [ArgumentCompleter(typeof(NodeCompleter))]
    public string[]? Name { get; set; }

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        pipeline.Verbose($"Probing the nodes of cluster '{Session.Cluster}' and waiting for its health observers.");
        var (found, missing) = NamePattern.Select(await Client.GetNodeHealthAsync(cancellationToken), NamesBelow(Name), n => n.Name);
        foreach (var node in found)
        {
            await pipeline.WriteAsync(node);
        }

        foreach (var name in missing)
        {
            await pipeline.WriteErrorAsync(ErrorTable.ToRecord(NoSuchNode(name)));
        }
    }
}
