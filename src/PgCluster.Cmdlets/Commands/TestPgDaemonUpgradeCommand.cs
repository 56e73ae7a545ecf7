using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Tests whether each daemon can be upgraded in place.</summary>
[Cmdlet(VerbsDiagnostic.Test, "PgDaemonUpgrade")]
[OutputType(typeof(DaemonRehearsal))]
public sealed class TestPgDaemonUpgradeCommand : DaemonCmdlet
{
    /// <summary>The names of the daemons. The default is all running daemons.</summary>
    [Parameter(Position = 0, ValueFromPipelineByPropertyName = true)]
    [Alias("Daemon")]
    [ValidateNotNullOrEmpty]
    [SupportsWildcards]
    [NameFromObject("daemon")]
    [ArgumentCompleter(typeof(DaemonCompleter))]
    public string[]? Name { get; set; }

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        foreach (var daemon in await FindAsync(NamesBelow(Name), pipeline, cancellationToken, running: true))
        {
            pipeline.Verbose($"Testing {daemon.Program} as the successor of {daemon.Name} (pid {daemon.Pid} on {daemon.Machine}).");
            await pipeline.WriteAsync(await Cluster.Daemons.RehearseAsync(daemon, cancellationToken));
        }
    }
}
