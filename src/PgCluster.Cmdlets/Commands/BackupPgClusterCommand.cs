using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Takes a backup of the primary into the cluster's repository.</summary>
[Cmdlet(VerbsData.Backup, "PgCluster", SupportsShouldProcess = true)]
[OutputType(typeof(ClusterBackup))]
public sealed class BackupPgClusterCommand : ClusterCmdlet
{
    /// <summary>The type of backup. The default is <c>Incremental</c>. The first backup is always a full one.</summary>
    [Parameter(Position = 0)]
    public BackupType Type { get; set; }

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var change = $"Take a backup of type {Type} of cluster '{Session.Cluster}'";
        if ((await pipeline.ShouldProcessAsync(change, $"{change}\nContinue?", "Backup-PgCluster")).Yes)
        {
            await pipeline.WriteAsync(
                await Client.Backups.BackUpAsync(Type, new TextProgress(pipeline, $"Backup of {Session.Cluster}"), cancellationToken));
        }
    }
}
