using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Cancels the server start, rewind or base backup that is running on a node.</summary>
[Cmdlet(VerbsLifecycle.Stop, "PgClusterJob", SupportsShouldProcess = true)]
[OutputType(typeof(void))]
public sealed class StopPgClusterJobCommand : ClusterCmdlet
{
    /// <inheritdoc cref="RepairPgClusterNodeCommand.Name"/>
    [Parameter(Mandatory = true, Position = 0, ValueFromPipeline = true, ValueFromPipelineByPropertyName = true)]
    [Alias("Node")]
    [ValidateNotNullOrEmpty]
    [SupportsWildcards]
    [NameFromObject("node")]
    [ArgumentCompleter(typeof(NodeCompleter))]
    public string[] Name { get; set; } = [];

    /// <summary>
    /// The id of the job to cancel. The cmdlet fails if that job is not running on the node. The default is the current job.
    /// </summary>
    [Parameter(Position = 1)]
    [ValidateNotNullOrEmpty]
    public string? Id { get; set; }

    /// <inheritdoc/>
    private protected override bool ContinuesAfterError => true;

    /// <inheritdoc/>
    protected override Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken) =>
        EachNodeAsync(Name, name => CancelAsync(name, pipeline, cancellationToken), cancellationToken);

    private async Task CancelAsync(string name, CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        if (await Client.FindJobAsync(name, Id, cancellationToken) is not { } job)
        {
            pipeline.Verbose($"No job is running on node '{name}' of cluster '{Session.Cluster}'.");
            return;
        }

        var change = $"Cancel the {job} on node '{name}' of cluster '{Session.Cluster}'";
        if ((await pipeline.ShouldProcessAsync(change, $"{change}\nContinue?", "Stop-PgClusterJob")).Yes)
        {
            await Client.CancelJobAsync(name, job.Id, Caller.Name, cancellationToken);
        }
    }
}
