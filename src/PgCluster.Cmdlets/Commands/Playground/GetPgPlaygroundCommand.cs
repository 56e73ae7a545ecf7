using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Lists the playgrounds on this machine.</summary>
[Cmdlet(VerbsCommon.Get, "PgPlayground")]
[OutputType(typeof(PlaygroundInfo))]
public sealed class GetPgPlaygroundCommand : PlaygroundCmdlet
{
    /// <summary>The names of the playgrounds. The default is all playgrounds. A name without wildcards must match a playground.</summary>
    [Parameter(Position = 0, ValueFromPipelineByPropertyName = true)]
    [ValidateNotNullOrEmpty]
    [SupportsWildcards]
    [NameFromObject("playground")]
    [ArgumentCompleter(typeof(PlaygroundCompleter))]
    public string[]? Name { get; set; }

    /// <inheritdoc/>
    protected override async Task ProcessAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        foreach (var playground in await FindAsync(Name, pipeline, cancellationToken))
        {
            await pipeline.WriteAsync(playground);
        }
    }
}
