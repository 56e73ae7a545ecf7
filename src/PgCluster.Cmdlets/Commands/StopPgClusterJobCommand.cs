using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary><c>Stop-PgClusterJob</c>: cancels the start, rewind or base backup that runs on a node.</summary>
[Cmdlet(VerbsLifecycle.Stop, "PgClusterJob", SupportsShouldProcess = true)]
[OutputType(typeof(void))]
public sealed class StopPgClusterJobCommand : ClusterCmdlet
{
    /// <summary>Names of nodes, wildcards allowed.</summary>
    [Parameter(Mandatory = true, Position = 0, ValueFromPipelineByPropertyName = true)]
    [Alias("Node")]
    [ValidateNotNullOrEmpty]
    [SupportsWildcards]
    [ArgumentCompleter(typeof(NodeCompleter))]
    public string[] Name { get; set; } = [];

    /// <summary>The id of the job; whichever job runs when not given.</summary>
    [Parameter(Position = 1)]
    [ValidateNotNullOrEmpty]
    public string? Id { get; set; }

    /// <inheritdoc/>
    private protected override bool GoesOnAfterError => true;

    /// <inheritdoc/>
    protected override Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken) =>
        EachNodeAsync(Name, name => CancelAsync(name, pipeline, cancellationToken), cancellationToken);

    private async Task CancelAsync(string name, CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        if (await Cluster.FindJobAsync(name, Id, cancellationToken) is not { } job)
        {
            pipeline.Verbose($"No job is running on node '{name}' of cluster '{Session.Cluster}'.");
            return;
        }

        var change = $"Cancel the {job} on node '{name}' of cluster '{Session.Cluster}'";
        if ((await pipeline.ShouldProcessAsync(change, $"{change}\nContinue?", "Stop-PgClusterJob")).Yes)
        {
            await Cluster.CancelJobAsync(name, job.Id, Caller.Name, cancellationToken);
        }
    }
}
