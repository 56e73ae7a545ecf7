using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Returns the coordination log of a database move.</summary>
[Cmdlet(VerbsCommon.Get, "PgSwitchoverLog")]
[OutputType(typeof(SwitchoverLogEntry))]
public sealed class GetPgSwitchoverLogCommand : SwitchoverCmdlet
{
    /// <summary>Returns only messages whose id is greater than this value.</summary>
    [Parameter]
    [ValidateRange(0L, long.MaxValue)]
    [Number]
    public long After { get; set; }

    /// <summary>Returns only this number of the newest messages. The default is all messages.</summary>
    [Parameter]
    [ValidateRange(1, int.MaxValue)]
    [Number]
    public int Last { get; set; } = int.MaxValue;

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        foreach (var entry in (await Switchover.ReadLogAsync(After, cancellationToken)).TakeLast(Last))
        {
            await pipeline.WriteAsync(entry);
        }
    }
}
