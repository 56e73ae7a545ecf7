using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Tests whether a failover can run now.</summary>
[Cmdlet(VerbsDiagnostic.Test, "PgFailover")]
[OutputType(typeof(bool), typeof(OperationPlan))]
public sealed class TestPgFailoverCommand : FailoverCmdlet
{
    /// <summary>
    /// Returns the plan instead of True or False. The plan contains each step with its timeout and undo action, each check with its
    /// evidence and remedy, and the eligibility of each node.
    /// </summary>
    [Parameter]
    public SwitchParameter Detailed { get; set; }

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var plan = (await Cluster.PrepareAsync(Request(""), cancellationToken)).Plan;
        if (Detailed)
        {
            await pipeline.WriteAsync(plan);
            return;
        }

        foreach (var check in plan.Checks.Where(c => c.Status != CheckStatus.Passed))
        {
            pipeline.Verbose($"{check.Status}: {check.InOneLine()}");
        }

        await pipeline.WriteAsync(plan.Refusal is null);
    }
}
