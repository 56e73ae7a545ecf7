using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary><c>Get-PgConnectionString</c>: an application's connection string over all poolers, with timeouts for a failover.</summary>
[Cmdlet(VerbsCommon.Get, "PgConnectionString")]
[OutputType(typeof(string))]
public sealed class GetPgConnectionStringCommand : ClusterCmdlet
{
    /// <summary>The syntax of the string.</summary>
    [Parameter(Position = 0)]
    public ClientDriver Driver { get; set; }

    /// <summary>The database; postgres.database when not given.</summary>
    [Parameter]
    [ValidateNotNullOrEmpty]
    public string? Database { get; set; }

    /// <summary>The application's role; left out when not given.</summary>
    [Parameter]
    [ValidateNotNullOrEmpty]
    public string? User { get; set; }

    /// <summary>Path of the CA's certificate on the application's host; it is not resolved on this machine.</summary>
    [Parameter]
    [ValidateNotNullOrEmpty]
    public string? CaFile { get; set; }

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        pipeline.Verbose($"Reading the settings of the poolers of cluster '{Session.Cluster}'.");
        var (text, warnings) = await Cluster.GetConnectionStringAsync(Driver, Database, User, CaFile, cancellationToken);
        foreach (var warning in warnings)
        {
            pipeline.Warning(warning);
        }

        await pipeline.WriteAsync(text);
    }
}
