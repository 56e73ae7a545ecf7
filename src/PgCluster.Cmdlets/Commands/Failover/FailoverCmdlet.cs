using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Base of the cmdlets that run or test a planned failover.</summary>
[Ignores(nameof(AllowDataLoss), Without = nameof(Force))]
public abstract class FailoverCmdlet : ClusterCmdlet
{
    /// <summary>
    /// The node to promote. The default is the best candidate: one on which the databases and logins work, and that has the primary's
    /// logical and external slots. Among those, synchronous standbys rank above potential ones, and those above asynchronous ones. Ties are
    /// decided by the highest weight, then by a failure domain other than the old primary's, then by the least lag. A forced failover
    /// ignores the slots, and prefers the most advanced WAL position to the synchronous state.
    /// </summary>
    [Parameter(Position = 0, ValueFromPipeline = true, ValueFromPipelineByPropertyName = true)]
    [Alias("Node", "To")]
    [ValidateNotNullOrEmpty]
    [NameFromObject("node")]
    [ArgumentCompleter(typeof(NodeCompleter))]
    public string? Target { get; set; }

    /// <summary>The site to move the primary to. Without it, only the nodes of the active site are candidates.</summary>
    [Parameter]
    [ValidateNotNullOrEmpty]
    public string? Site { get; set; }

    /// <summary>
    /// Requests a forced failover, for a primary that is down or unresponsive. This switch does not allow data loss (see
    /// <c>-AllowDataLoss</c>) and does not skip the confirmation prompt.
    /// </summary>
    [Parameter]
    public SwitchParameter Force { get; set; }

    /// <summary>
    /// Allows a forced failover when no standby is known to have every acknowledged commit. Commits that did not reach the new primary are
    /// lost.
    /// </summary>
    [Parameter]
    public SwitchParameter AllowDataLoss { get; set; }

    /// <summary>
    /// How to handle sessions that would block the pause of a pooler: long transactions, and the clients of a session pool. <c>Wait</c>
    /// waits for them for up to <c>failover.blocker_timeout</c>, while other clients are served. <c>Abort</c> refuses the failover.
    /// <c>Terminate</c> terminates them after half of <c>failover.pause_timeout</c>.
    /// </summary>
    [Parameter]
    [Choice]
    public BlockerPolicy BlockerPolicy { get; set; }

    private protected FailoverRequest Request(string why) => new()
    {
        Target = Target,
        Site = Site,
        Force = Force,
        AllowDataLoss = AllowDataLoss,
        BlockerPolicy = BlockerPolicy,
        Why = why,
        Actor = Caller.Name,
    };
}
