using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Tests whether every acknowledged commit would survive the loss of a node or a failure domain.</summary>
[Cmdlet(VerbsDiagnostic.Test, "PgDurability")]
[OutputType(typeof(DurabilityVerdict), typeof(bool), typeof(PSObject))]
public sealed class TestPgDurabilityCommand : ClusterCmdlet, ITestCmdlet
{
    /// <summary>
    /// The loss to simulate. <c>Node</c> is any single node. <c>Zone</c> is all nodes of any one failure domain
    /// (<c>nodes.failure_domain</c>). A node without a failure domain counts as a separate domain. <c>Site</c> is a whole site.
    /// </summary>
    [Parameter(Position = 0)]
    [Choice]
    public DurabilityScope Survive { get; set; } = DurabilityScope.Node;

    /// <inheritdoc cref="ITestCmdlet.Quiet"/>
    [Parameter]
    public SwitchParameter Quiet { get; set; }

    /// <inheritdoc cref="ITestCmdlet.AsPester"/>
    [Parameter]
    public SwitchParameter AsPester { get; set; }

    /// <inheritdoc/>
    private protected override bool ContinuesAfterError => true;

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        pipeline.Verbose(
            $"Simulating the loss of each {(Survive == DurabilityScope.Zone ? "failure domain" : $"{Survive}".ToLowerInvariant())} "
            + $"of cluster '{Session.Cluster}'.");
        var verdicts = await Client.TestDurabilityAsync(Survive, cancellationToken);
        await Verdict!.WriteAsync(
            pipeline, $"Durability of {Session}",
            [.. verdicts.Select(v => TestVerdict.Result($"Loss of {v.Lost}", v.Survives, $"{v}: {v.Evidence}", v.Advice))], verdicts);
    }
}
