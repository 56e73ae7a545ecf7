using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Returns the rows that were changed by the commits that a failover gave up.</summary>
[Cmdlet(VerbsCommon.Get, "PgLostWrite")]
[OutputType(typeof(LostWrite))]
public sealed class GetPgLostWriteCommand : ClusterCmdlet
{
    /// <summary>The node that discarded the commits. By default, all nodes are examined.</summary>
    [Parameter(Position = 0, ValueFromPipeline = true)]
    [ValidateNotNullOrEmpty]
    [NameFromObject("node")]
    [ArgumentCompleter(typeof(NodeCompleter))]
    public string? Node { get; set; }

    /// <summary>The id of a failover or a restore in <c>Get-PgClusterHistory</c>.</summary>
    [Parameter]
    [ValidateNotNullOrEmpty]
    public string? Id { get; set; }

    // It starts a temporary server.
    private protected override bool ReadsInParallel => false;

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var progress = new TextProgress(pipeline, $"Lost writes of {Session.Cluster}");
        var (writes, gaps) = await Client.Backups.FindLostWritesAsync(Node, progress, cancellationToken, Id);
        foreach (var write in writes)
        {
            await pipeline.WriteAsync(write);
        }

        foreach (var gap in gaps)
        {
            await pipeline.WriteErrorAsync(ErrorTable.ToRecord(gap));
        }
    }
}
