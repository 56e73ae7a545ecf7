using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Returns the health observers, the number of votes required and the missing observers.</summary>
[Cmdlet(VerbsCommon.Get, "PgQuorum")]
[OutputType(typeof(QuorumStatus))]
public sealed class GetPgQuorumCommand : ClusterCmdlet
{
    /// <inheritdoc/>
    private protected override bool ContinuesAfterError => true;

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        pipeline.Verbose($"Waiting for the health observers of cluster '{Session.Cluster}'.");
        await pipeline.WriteAsync(await Client.GetQuorumAsync(cancellationToken));
    }
}
