using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Removes the data directory that a restore has replaced, and all side servers.</summary>
[Cmdlet(VerbsLifecycle.Complete, "PgClusterRestore", SupportsShouldProcess = true, ConfirmImpact = ConfirmImpact.High)]
[OutputType(typeof(string))]
public sealed class CompletePgClusterRestoreCommand : ClusterCmdlet
{
    /// <summary>Removes only the side servers, to try another target. The replaced data stays, and no backup expires.</summary>
    [Parameter]
    public SwitchParameter SideServer { get; set; }

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var change = $"Remove the side servers of cluster '{Session.Cluster}'"
            + (SideServer ? "" : ", and the data directories that restores have replaced");
        if (!(await pipeline.ShouldProcessAsync(change, $"{change}\nContinue?", "Complete-PgClusterRestore")).Yes)
        {
            return;
        }

        var (removed, skipped) = SideServer
            ? await Client.Backups.RemoveSideServersAsync(cancellationToken)
            : await Client.Backups.CompleteRestoreAsync(cancellationToken);
        foreach (var node in skipped)
        {
            pipeline.Warning($"Node '{node}' was skipped, because its agent does not respond.");
        }

        foreach (var item in removed)
        {
            await pipeline.WriteAsync($"Removed from {item}");
        }
    }
}
