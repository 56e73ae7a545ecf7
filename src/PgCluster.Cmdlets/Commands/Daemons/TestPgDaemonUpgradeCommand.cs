using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Tests whether each daemon can be upgraded in place.</summary>
[Cmdlet(VerbsDiagnostic.Test, "PgDaemonUpgrade")]
[OutputType(typeof(DaemonRehearsal), typeof(bool), typeof(PSObject))]
public sealed class TestPgDaemonUpgradeCommand : DaemonCmdlet, ITestCmdlet
{
    /// <summary>The names of the daemons. The default is all running daemons.</summary>
    [Parameter(Position = 0, ValueFromPipeline = true, ValueFromPipelineByPropertyName = true)]
    [Alias("Daemon")]
    [ValidateNotNullOrEmpty]
    [SupportsWildcards]
    [NameFromObject("daemon")]
    [ArgumentCompleter(typeof(DaemonCompleter))]
    public string[]? Name { get; set; }

    /// <inheritdoc cref="ITestCmdlet.Quiet"/>
    [Parameter]
    public SwitchParameter Quiet { get; set; }

    /// <inheritdoc cref="ITestCmdlet.AsPester"/>
    [Parameter]
    public SwitchParameter AsPester { get; set; }

    // It starts processes.
    private protected override bool ReadsInParallel => false;

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        List<DaemonRehearsal> results = [];
        foreach (var daemon in await FindAsync(NamesBelow(Name), pipeline, cancellationToken, running: true))
        {
            pipeline.Verbose($"Testing {daemon.Program} as the successor of {daemon.Name} (pid {daemon.Pid} on {daemon.Machine}).");
            results.Add(await Client.Daemons.RehearseAsync(daemon, cancellationToken));
        }

        // Without -Name, the test covers all daemons, so a host that could not be listed counts as a failure.
        var unlisted = Name is null ? Unlisted.Select(error => TestVerdict.Result("Host", passed: false, error.Message)) : [];
        await Verdict!.WriteAsync(
            pipeline, $"Upgrade of {Session}", [.. results.Select(r => TestVerdict.Result(r.Name, r.Succeeded, $"{r}")), .. unlisted],
            results);
    }
}
