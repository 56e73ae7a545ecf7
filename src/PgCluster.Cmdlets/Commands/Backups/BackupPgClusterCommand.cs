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
    [Choice]
    public BackupType Type { get; set; }

    /// <summary>Takes the stanza over from the cluster of which this one is a copy. That cluster then stops archiving.</summary>
    [Parameter]
    public SwitchParameter TakeOver { get; set; }

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var change = $"Take a backup of type {Type} of cluster '{Session.Cluster}'{(TakeOver ? ", and take its stanza over" : "")}";
        if ((await pipeline.ShouldProcessAsync(change, $"{change}\nContinue?", "Backup-PgCluster")).Yes)
        {
            var progress = new TextProgress(pipeline, $"Backup of {Session.Cluster}");
            await pipeline.WriteAsync(await Client.Backups.BackUpAsync(Type, progress, cancellationToken, TakeOver));
        }
    }
}
