using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Rebalances the replication roles of the nodes immediately.</summary>
[Cmdlet(VerbsLifecycle.Invoke, "PgRoleAdjustment", SupportsShouldProcess = true)]
[OutputType(typeof(RolePlan))]
public sealed class InvokePgRoleAdjustmentCommand : ClusterCmdlet
{
    /// <summary>
    /// The maximum number of changes to apply. The default is the limit of one automatic adjustment. <c>IsComplete</c> is false if more
    /// changes are needed.
    /// </summary>
    [Parameter]
    [ValidateRange(1, int.MaxValue)]
    [Number]
    public int? MaxSteps { get; set; }

    /// <summary>The reason to record in the cluster history. The default is the reasons of the individual changes.</summary>
    [Parameter]
    [ValidateNotNull]
    public string Reason { get; set; } = "";

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var request = new RoleAdjustmentRequest { MaxSteps = MaxSteps ?? 0, PlanOnly = true, Why = Reason, Actor = Caller.Name };
        var cluster = Client;
        RolePlan plan;
        try
        {
            plan = await cluster.AdjustRolesAsync(request, cancellationToken);
        }
        catch (PgClusterException e) when (e.Reason == PgCluster.Reason.InvalidConfiguration)
        {
            throw new PgCmdletException(ErrorTable.ToRecord(
                e,
                remedy: "change that option in the agents' configuration, or run Get-PgRolePlan to calculate a plan without applying it"));
        }

        if (plan.Changes.Count == 0)
        {
            pipeline.Verbose($"The replication roles of cluster '{Client.Name}' need no change.");
            await pipeline.WriteAsync(plan);
            return;
        }

        var change =
            $"Adjust the replication roles of cluster '{Client.Name}': "
            + string.Join(", ", plan.Changes.Select(c => $"{c.Node} {c.From} -> {c.To}"));
        var (yes, whatIf) = await pipeline.ShouldProcessAsync(change, $"{change}\nContinue?", "Invoke-PgRoleAdjustment");
        if (whatIf)
        {
            await pipeline.WriteAsync(plan);
        }

        if (yes)
        {
            await pipeline.WriteAsync(await Client.AdjustRolesAsync(request with { PlanOnly = false }, cancellationToken));
        }
    }
}
