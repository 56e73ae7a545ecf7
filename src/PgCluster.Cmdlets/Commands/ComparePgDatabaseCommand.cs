using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary><c>Compare-PgDatabase</c>: the objects that differ between two databases. Changes nothing.</summary>
[Cmdlet(VerbsData.Compare, "PgDatabase")]
[OutputType(typeof(DatabaseDifference))]
public sealed class ComparePgDatabaseCommand : SwitchoverCmdlet
{
    /// <summary>Schemas to compare; all but the system's own when not given.</summary>
    [Parameter]
    [ValidateNotNullOrEmpty]
    public string[] Schema { get; set; } = [];

    /// <summary>Tables to leave out, as schema.table with wildcards.</summary>
    [Parameter]
    [ValidateNotNullOrEmpty]
    public string[] ExcludeTable { get; set; } = [];

    /// <summary>Do not compare owners.</summary>
    [Parameter]
    public SwitchParameter NoOwner { get; set; }

    /// <summary>How much of the rows is compared as well; none when not given.</summary>
    [Parameter]
    public SwitchoverVerify Verify { get; set; }

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var options = new SwitchoverOptions
        {
            SourceUri = SourceUri,
            TargetUri = TargetUri,
            Schemas = Schema,
            ExcludedTables = ExcludeTable,
            NoOwner = NoOwner,
            Verify = Verify,
        };
        foreach (var difference in await Switchover.CompareAsync(options, cancellationToken))
        {
            await pipeline.WriteAsync(difference);
        }
    }
}
