using System.Globalization;
using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary><c>Suspend-PgCluster</c>: for a while, a lost primary is not replaced without a person.</summary>
[Cmdlet(VerbsLifecycle.Suspend, "PgCluster", SupportsShouldProcess = true)]
[OutputType(typeof(ClusterSuspension))]
public sealed class SuspendPgClusterCommand : ClusterCmdlet
{
    /// <summary>For how long; it ends by itself then.</summary>
    [Parameter(Mandatory = true, Position = 0)]
    [Duration]
    [ArgumentCompleter(typeof(DurationCompleter))]
    public TimeSpan Duration { get; set; }

    /// <summary>Why; others are told.</summary>
    [Parameter(Mandatory = true, Position = 1)]
    [ValidateNotNullOrEmpty]
    public string Reason { get; set; } = "";

    /// <summary>Take the place of a suspension that somebody else has asked for.</summary>
    [Parameter]
    public SwitchParameter Force { get; set; }

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var standing = await Cluster.FindSuspensionAsync(Caller.Name, Force, cancellationToken);
        var earlier = standing is null ? "" : string.Create(
            CultureInfo.InvariantCulture,
            $" (replaces the suspension until {standing.Until.ToUniversalTime():u} by {standing.Owner}: {standing.Why})");
        var change = string.Create(
            CultureInfo.InvariantCulture,
            $"Suspend automatic failover of cluster '{Session.Cluster}' for {Duration:c}: {Reason}{earlier}");
        if ((await pipeline.ShouldProcessAsync(change, $"{change}\nContinue?", "Suspend-PgCluster")).Yes)
        {
            await pipeline.WriteAsync(await Cluster.SuspendAsync(Duration, Reason, Caller.Name, Force, cancellationToken));
        }
    }
}
