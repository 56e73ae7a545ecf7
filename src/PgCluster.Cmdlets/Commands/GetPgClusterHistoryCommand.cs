using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Returns the reports of past operations, newest first.</summary>
[Cmdlet(VerbsCommon.Get, "PgClusterHistory", DefaultParameterSetName = RangeSet)]
[OutputType(typeof(OperationReport))]
public sealed class GetPgClusterHistoryCommand : ClusterCmdlet
{
    private const string RangeSet = "Range";
    private const string IdSet = "Id";

    /// <summary>The ids of the operations. An id without wildcards must exist in the history.</summary>
    [Parameter(Mandatory = true, ParameterSetName = IdSet, Position = 0)]
    [ValidateNotNullOrEmpty]
    [SupportsWildcards]
    public string[] Id { get; set; } = [];

    /// <summary>Returns only this number of the newest entries.</summary>
    [Parameter(ParameterSetName = RangeSet)]
    [ValidateRange(0, int.MaxValue)]
    [Alias("Newest")]
    [Number]
    public int? First { get; set; }

    /// <summary>Returns only this number of the oldest entries.</summary>
    [Parameter(ParameterSetName = RangeSet)]
    [ValidateRange(0, int.MaxValue)]
    [Alias("Oldest")]
    [Number]
    public int? Last { get; set; }

    /// <summary>Returns only the operations that began at or after this time, or within this duration, such as <c>12h</c>.</summary>
    [Parameter(ParameterSetName = RangeSet)]
    [ValidateNotNull]
    [PastTime]
    public DateTimeOffset? Since { get; set; }

    /// <summary>
    /// Returns only these kinds of operation. <c>failover</c> is a failover by an operator, <c>takeover</c> an automatic failover, and
    /// <c>switchover</c> a database move.
    /// </summary>
    [Parameter(ParameterSetName = RangeSet)]
    [ValidateNotNullOrEmpty]
    [SupportsWildcards]
    [ArgumentCompleter(typeof(OperationKindCompleter))]
    public string[]? Kind { get; set; }

    /// <summary>
    /// Omits the agents' routine entries: successful changes of replication roles and of the synchronous standbys. An entry about too few
    /// synchronous standbys is not routine.
    /// </summary>
    [Parameter(ParameterSetName = RangeSet)]
    public SwitchParameter ExcludeRoutine { get; set; }

    /// <inheritdoc/>
    private protected override bool ContinuesAfterError => true;

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var history = await Client.GetHistoryAsync(cancellationToken);
        var (ofKind, absent) = NamePattern.Select(history, Kind, r => r.Kind);
        foreach (var kind in absent.Except(OperationKindCompleter.All, StringComparer.OrdinalIgnoreCase))
        {
            var kinds = history.Select(r => r.Kind).Distinct().DefaultIfEmpty("no entries");
            pipeline.Warning($"The history has no entry of kind '{kind}'. It has: {string.Join(", ", kinds)}.");
        }

        var recent = ofKind.FindAll(r => Since is null || r.StartedAt >= Since);
        if (ExcludeRoutine)
        {
            recent.RemoveAll(OperationSummary.IsRoutine);
        }

        var (found, missing) = NamePattern.Select(recent, Id, r => r.Id);
        var wantsAll = First is null && Last is null;
        for (var i = 0; i < found.Count; i++)
        {
            var isAmongNewest = First is { } newest && i < newest;
            var isAmongOldest = Last is { } oldest && i >= found.Count - oldest;
            if (wantsAll || isAmongNewest || isAmongOldest)
            {
                await pipeline.WriteAsync(Id is [] ? AsRow(found[i]) : found[i]);
            }
        }

        foreach (var id in missing)
        {
            await pipeline.WriteErrorAsync(
                ErrorTable.Own(
                    ErrorTable.OperationNotFound, $"the history of cluster '{Session.Cluster}' has no operation '{id}'", id).Record);
        }
    }

    /// <summary>Adds the type name that makes PowerShell show the report as one row of a table, instead of in full.</summary>
    private static PSObject AsRow(OperationReport report)
    {
        var row = PSObject.AsPSObject(report);
        row.TypeNames.Insert(0, $"{typeof(OperationReport)}#History");
        return row;
    }
}
