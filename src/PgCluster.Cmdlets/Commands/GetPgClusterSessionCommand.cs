using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Lists the cluster sessions that are open in this runspace.</summary>
[Cmdlet(VerbsCommon.Get, "PgClusterSession")]
[OutputType(typeof(PgClusterSession))]
public sealed class GetPgClusterSessionCommand : AsyncPgCmdlet
{
    private PgClusterSession[] _open = [];

    /// <summary>The names of the clusters. The default is all connected clusters. A name without wildcards must match a session.</summary>
    [Parameter(Position = 0)]
    [ValidateNotNullOrEmpty]
    [Alias("Cluster")]
    [SupportsWildcards]
    [ArgumentCompleter(typeof(SessionCompleter))]
    public string[]? Name { get; set; }

    /// <inheritdoc/>
    protected override void PrepareProcess() => _open = [.. RunspaceSessions.Current.Open.OrderBy(s => s.Id)];

    /// <inheritdoc/>
    protected override async Task ProcessAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var (found, missing) = NamePattern.Select(_open, Name, s => s.Cluster);
        foreach (var session in found)
        {
            await pipeline.WriteAsync(session);
        }

        foreach (var name in missing)
        {
            await pipeline.WriteErrorAsync(ErrorTable.Own(
                ErrorTable.NotConnected with { RecommendedAction = "Run Connect-PgCluster first." },
                $"cluster '{name}' is not connected in this runspace", name).Record);
        }
    }
}
