using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Returns the cluster's backups, or the periods that can be restored.</summary>
[Cmdlet(VerbsCommon.Get, "PgBackup")]
[OutputType(typeof(ClusterBackup), typeof(RestorableRange))]
public sealed class GetPgBackupCommand : ClusterCmdlet
{
    /// <summary>Returns the periods for which the repository has a backup and all WAL, instead of the backups.</summary>
    [Parameter]
    public SwitchParameter Range { get; set; }

    /// <summary>Returns only this number of the newest backups or periods.</summary>
    [Parameter]
    [ValidateRange(0, int.MaxValue)]
    [Alias("Newest")]
    [Number]
    public int? Last { get; set; }

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var (backups, ranges, gaps) = await Client.Backups.ListAsync(cancellationToken);
        foreach (var gap in gaps)
        {
            pipeline.Warning(gap);
        }

        // Both lists begin with the oldest.
        var items = Range ? ranges : (IEnumerable<object>)backups;
        foreach (var item in items.TakeLast(Last ?? int.MaxValue))
        {
            await pipeline.WriteAsync(item);
        }
    }
}
