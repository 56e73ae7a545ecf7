using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Lists the running agents, proxies and observers.</summary>
[Cmdlet(VerbsCommon.Get, "PgDaemon")]
[OutputType(typeof(ClusterDaemon))]
public sealed class GetPgDaemonCommand : DaemonCmdlet
{
    /// <summary>
    /// The names of the daemons: <c>supervise-NODE</c>, <c>proxy-POOLER</c> or <c>observe-NAME</c>. The default is all daemons. A name
    /// without wildcards must match a daemon.
    /// </summary>
    [Parameter(Position = 0, ValueFromPipeline = true, ValueFromPipelineByPropertyName = true)]
    [Alias("Daemon")]
    [ValidateNotNullOrEmpty]
    [SupportsWildcards]
    [NameFromObject("daemon")]
    [ArgumentCompleter(typeof(DaemonCompleter))]
    public string[]? Name { get; set; }

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        pipeline.Verbose($"Querying the agents and proxies of cluster '{Session.Cluster}'.");
        foreach (var daemon in await FindAsync(NamesBelow(Name), pipeline, cancellationToken))
        {
            await pipeline.WriteAsync(daemon);
        }
    }
}
