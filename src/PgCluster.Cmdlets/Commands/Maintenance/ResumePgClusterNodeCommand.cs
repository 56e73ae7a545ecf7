using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Puts a node back into service.</summary>
[Cmdlet(VerbsLifecycle.Resume, "PgClusterNode", SupportsShouldProcess = true)]
[OutputType(typeof(NodeSuspension))]
public sealed class ResumePgClusterNodeCommand : ClusterCmdlet
{
    /// <inheritdoc cref="RepairPgClusterNodeCommand.Name"/>
    [Parameter(Mandatory = true, Position = 0, ValueFromPipeline = true, ValueFromPipelineByPropertyName = true)]
    [Alias("Node")]
    [ValidateNotNullOrEmpty]
    [SupportsWildcards]
    [NameFromObject("node")]
    [ArgumentCompleter(typeof(NodeCompleter))]
    public string[] Name { get; set; } = [];

    /// <inheritdoc/>
    private protected override bool ContinuesAfterError => true;

    /// <inheritdoc/>
    protected override Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken) =>
        EachNodeAsync(Name, name => ResumeAsync(name, pipeline, cancellationToken), cancellationToken);

    private async Task ResumeAsync(string name, CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var change = $"Put node '{name}' of cluster '{Session.Cluster}' back into service";
        if (!(await pipeline.ShouldProcessAsync(change, $"{change}\nContinue?", "Resume-PgClusterNode")).Yes)
        {
            return;
        }

        if (await Client.ResumeNodeAsync(name, Caller.Name, cancellationToken) is { } ended)
        {
            await pipeline.WriteAsync(ended);
        }
        else
        {
            pipeline.Verbose($"Node '{name}' of cluster '{Session.Cluster}' was already in service.");
        }
    }
}
