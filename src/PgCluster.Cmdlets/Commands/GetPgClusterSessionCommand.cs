using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary><c>Get-PgClusterSession</c>: the sessions that are open in this runspace, oldest first.</summary>
[Cmdlet(VerbsCommon.Get, "PgClusterSession")]
[OutputType(typeof(PgClusterSession))]
public sealed class GetPgClusterSessionCommand : AsyncPgCmdlet
{
    private PgClusterSession[] _open = [];

    /// <summary>Names of clusters, wildcards allowed; all when not given.</summary>
    [Parameter(Position = 0)]
    [ValidateNotNullOrEmpty]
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
