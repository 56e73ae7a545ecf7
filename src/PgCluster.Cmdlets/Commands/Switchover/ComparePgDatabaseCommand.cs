using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Lists the objects that differ between two databases.</summary>
[Cmdlet(VerbsData.Compare, "PgDatabase")]
[OutputType(typeof(DatabaseDifference))]
public sealed class ComparePgDatabaseCommand : SwitchoverCmdlet
{
    /// <inheritdoc cref="SwitchoverOptionsCmdlet.Schema"/>
    [Parameter]
    [ValidateNotNullOrEmpty]
    public string[] Schema { get; set; } = [];

    /// <inheritdoc cref="SwitchoverOptionsCmdlet.ExcludeTable"/>
    [Parameter]
    [ValidateNotNullOrEmpty]
    public string[] ExcludeTable { get; set; } = [];

    /// <summary>Ignores the owners of objects and the privileges of the SQL role of <c>-TargetUri</c>.</summary>
    [Parameter]
    public SwitchParameter NoOwner { get; set; }

    /// <summary>
    /// <c>Sample</c> and <c>Full</c> also compare rows. The result is reliable only while neither database receives writes.
    /// </summary>
    [Parameter]
    [Choice]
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
