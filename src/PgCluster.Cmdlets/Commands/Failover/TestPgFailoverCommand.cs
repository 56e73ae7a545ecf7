using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Tests whether a failover can run now.</summary>
[Cmdlet(VerbsDiagnostic.Test, "PgFailover")]
[OutputType(typeof(bool), typeof(OperationPlan), typeof(PSObject))]
public sealed class TestPgFailoverCommand : FailoverCmdlet, ITestCmdlet
{
    /// <summary>
    /// Returns the plan instead of True or False. The plan contains each step with its timeout and undo action, each check with its
    /// evidence and remedy, and the eligibility of each node.
    /// </summary>
    [Parameter]
    public SwitchParameter Detailed { get; set; }

    /// <inheritdoc cref="ITestCmdlet.Quiet"/>
    [Parameter]
    public SwitchParameter Quiet { get; set; }

    /// <inheritdoc cref="ITestCmdlet.AsPester"/>
    [Parameter]
    public SwitchParameter AsPester { get; set; }

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var plan = (await Client.PrepareAsync(Request(""), cancellationToken)).Plan;
        await Verdict!.WriteAsync(
            pipeline, $"Failover of {Session}{(Target is null ? "" : $" to {Target}")}", plan.Checks, Detailed ? [plan] : null);
    }
}
