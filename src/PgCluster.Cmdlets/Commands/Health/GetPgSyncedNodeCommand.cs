using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Returns a standby whose replication lag is within the given limits.</summary>
[Cmdlet(VerbsCommon.Get, "PgSyncedNode")]
[OutputType(typeof(SyncedNode))]
[Ignores(nameof(MaxLagBytes), nameof(MaxLagSec), With = nameof(ForcePrimary))]
public sealed class GetPgSyncedNodeCommand : ClusterCmdlet
{
    /// <summary>The maximum replay lag in bytes of WAL. If you specify no limit at all, <c>failover.max_lag</c> applies.</summary>
    [Parameter]
    [ValidateRange(0, long.MaxValue)]
    [Number(IsSize = true)]
    public long? MaxLagBytes { get; set; }

    /// <summary>The maximum replay lag in seconds.</summary>
    [Parameter]
    [ValidateRange(0.0, 86400.0)]
    [Duration(InSeconds = true)]
    public double? MaxLagSec { get; set; }

    /// <summary>
    /// An LSN that the node must have replayed, such as <c>16/B374D848</c>. To read your own writes, pass the result of
    /// <c>pg_current_wal_lsn()</c> after the commit.
    /// </summary>
    [Parameter]
    public Lsn? PastLsn { get; set; }

    /// <summary>Returns the primary instead of a standby.</summary>
    [Parameter]
    public SwitchParameter ForcePrimary { get; set; }

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        pipeline.Verbose($"Probing the nodes of cluster '{Session.Cluster}'.");
        var node = await Client.FindReadNodeAsync(
            new ReadRequest
            {
                MaxLagBytes = MaxLagBytes,
                MaxLag = MaxLagSec is { } seconds ? TimeSpan.FromSeconds(seconds) : null,
                PastLsn = PastLsn,
                ForcePrimary = ForcePrimary,
            },
            cancellationToken);
        pipeline.Verbose($"Node '{node.Name}': {node.Evidence}.");
        await pipeline.WriteAsync(node);
    }
}
