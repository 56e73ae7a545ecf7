using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Tests whether every acknowledged commit would survive the loss of a node or a failure domain.</summary>
[Cmdlet(VerbsDiagnostic.Test, "PgDurability")]
[OutputType(typeof(DurabilityVerdict))]
public sealed class TestPgDurabilityCommand : ClusterCmdlet
{
    /// <summary>
    /// The loss to simulate. <c>Node</c> is any single node. <c>Zone</c> is all nodes of any one failure domain
    /// (<c>nodes.failure_domain</c>). A node without a failure domain counts as a separate domain.
    /// </summary>
    [Parameter(Position = 0)]
    public DurabilityScope Survive { get; set; } = DurabilityScope.Node;

    /// <inheritdoc/>
    private protected override bool ContinuesAfterError => true;

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        pipeline.Verbose(
            $"Simulating the loss of each {(Survive == DurabilityScope.Node ? "node" : "failure domain")} of cluster '{Session.Cluster}'.");
        foreach (var verdict in await Cluster.TestDurabilityAsync(Survive, cancellationToken))
        {
            await pipeline.WriteAsync(verdict);
        }
    }
}
