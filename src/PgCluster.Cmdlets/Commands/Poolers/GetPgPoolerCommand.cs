using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Returns the state of each pooler (PgBouncer).</summary>
[Cmdlet(VerbsCommon.Get, "PgPooler")]
[OutputType(typeof(PoolerInfo))]
public sealed class GetPgPoolerCommand : PoolerCmdlet
{
    /// <summary>The names of the poolers. The default is all poolers. A name without wildcards must match a pooler.</summary>
    [Parameter(Position = 0, ValueFromPipeline = true, ValueFromPipelineByPropertyName = true)]
    [Alias("Pooler")]
    [ValidateNotNullOrEmpty]
    [SupportsWildcards]
    [NameFromObject("pooler")]
    [ArgumentCompleter(typeof(PoolerCompleter))]
    public string[]? Name { get; set; }

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        pipeline.Verbose($"Querying the pooler controllers of cluster '{Session.Cluster}'.");
        foreach (var pooler in await FindAsync(NamesBelow(Name), pipeline, cancellationToken))
        {
            await pipeline.WriteAsync(pooler);
        }
    }
}
