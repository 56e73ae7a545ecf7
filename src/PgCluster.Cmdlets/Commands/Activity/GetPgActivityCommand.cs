using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Returns the sessions on all nodes, with the sessions that block them and their clients behind the poolers.</summary>
[Cmdlet(VerbsCommon.Get, "PgActivity")]
[OutputType(typeof(ServerActivity))]
public sealed class GetPgActivityCommand : ClusterCmdlet
{
    /// <summary>The nodes whose sessions to return. The default is all nodes.</summary>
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
        var (sessions, errors, warnings) =
            await Client.Activity.ListAsync(await NodesNamedAsync(NamesBelow(Name), cancellationToken), cancellationToken);
        foreach (var warning in warnings)
        {
            pipeline.Warning(warning);
        }

        foreach (var session in sessions)
        {
            await pipeline.WriteAsync(session);
        }

        foreach (var error in errors)
        {
            await pipeline.WriteErrorAsync(ErrorTable.ToRecord(error));
        }
    }
}
