using System.Management.Automation;
using PgCluster.Client;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Runs the health checks of a cluster and gives a remedy for each problem.</summary>
[Cmdlet(VerbsDiagnostic.Test, "PgCluster", DefaultParameterSetName = "Checks")]
[OutputType(typeof(bool), typeof(PreflightCheck), typeof(PSObject))]
public sealed class TestPgClusterCommand : ClusterCmdlet
{
    /// <summary>Returns every check, with its evidence and remedy, instead of True or False.</summary>
    [Parameter(ParameterSetName = "Checks")]
    public SwitchParameter Detailed { get; set; }

    /// <summary>
    /// Returns a container for <c>Invoke-Pester</c> with one test for each check. A failed check is a failed test that shows the remedy. A
    /// warning is a skipped test.
    /// </summary>
    [Parameter(ParameterSetName = "Pester")]
    public SwitchParameter AsPester { get; set; }

    /// <inheritdoc/>
    protected override void PrepareBegin()
    {
        base.PrepareBegin();
        if (AsPester && InvokeCommand.InvokeScript("Get-Command New-PesterContainer -ErrorAction Ignore").Count == 0)
        {
            throw new PgClusterException(Reason.MissingProgram, "-AsPester requires the Pester module, version 5.1 or later")
            {
                Remedy = "run Install-PSResource Pester"
            };
        }
    }

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var checks = await Cluster.CheckAsync(cancellationToken);
        if (AsPester)
        {
            object[] arguments = [Path.GetFullPath("../PgCluster.Checks.ps1", ModuleFiles.Bin), Session.Cluster, checks];
            await pipeline.WriteAsync(await pipeline.AskAsync(cmdlet => cmdlet.InvokeCommand.InvokeScript(
                "New-PesterContainer -Path $args[0] -Data @{ Cluster = $args[1]; Checks = $args[2] }", arguments)[0]));
            return;
        }

        if (Detailed)
        {
            foreach (var check in checks)
            {
                await pipeline.WriteAsync(check);
            }

            return;
        }

        foreach (var check in checks.Where(c => c.Status != CheckStatus.Passed))
        {
            pipeline.Verbose($"{check.Status}: {check.Name}: {check.Evidence}{(check.Remedy.Length > 0 ? $" -- {check.Remedy}" : "")}");
        }

        await pipeline.WriteAsync(ClusterConnection.IsSound(checks));
    }
}
