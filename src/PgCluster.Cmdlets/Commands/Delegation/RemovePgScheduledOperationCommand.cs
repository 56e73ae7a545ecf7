using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Cancels a scheduled failover or restart that has not started.</summary>
[Cmdlet(VerbsCommon.Remove, "PgScheduledOperation", SupportsShouldProcess = true)]
[OutputType(typeof(void))]
public sealed class RemovePgScheduledOperationCommand : ClusterCmdlet
{
    /// <summary>The id of the operation, from <c>Get-PgScheduledOperation</c>.</summary>
    [Parameter(Mandatory = true, Position = 0, ValueFromPipelineByPropertyName = true)]
    [ValidateNotNullOrEmpty]
    public string Id { get; set; } = "";

    private protected override bool ContinuesAfterError => true;

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var operation = await Client.Schedule.FindCancellableAsync(Id, cancellationToken);
        var change = $"Cancel the scheduled {operation.Description} in cluster '{Session.Cluster}'";
        if ((await pipeline.ShouldProcessAsync(change, $"{change}?", "Cancel a scheduled operation")).Yes)
        {
            await Client.Schedule.CancelAsync(Id, cancellationToken);
        }
    }
}
