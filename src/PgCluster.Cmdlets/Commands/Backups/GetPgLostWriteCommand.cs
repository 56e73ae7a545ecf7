using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Returns the rows that were changed by the commits that a failover gave up.</summary>
[Cmdlet(VerbsCommon.Get, "PgLostWrite")]
[OutputType(typeof(LostWrite))]
public sealed class GetPgLostWriteCommand : ClusterCmdlet
{
    /// <summary>The node that discarded the commits. The default is the former primary of the last automatic or forced failover.</summary>
    [Parameter(Position = 0, ValueFromPipeline = true)]
    [ValidateNotNullOrEmpty]
    [NameFromObject("node")]
    [ArgumentCompleter(typeof(NodeCompleter))]
    public string? Node { get; set; }

    /// <summary>The id of a failover or a restore in <c>Get-PgClusterHistory</c>.</summary>
    [Parameter]
    [ValidateNotNullOrEmpty]
    public string? Id { get; set; }

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var progress = new TextProgress(pipeline, $"Lost writes of {Session.Cluster}");
        foreach (var write in await Client.Backups.FindLostWritesAsync(Node, progress, cancellationToken, Id))
        {
            await pipeline.WriteAsync(write);
        }
    }
}
