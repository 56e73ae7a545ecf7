using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Returns the agent and PostgreSQL logs of all nodes, merged by time.</summary>
[Cmdlet(VerbsCommon.Get, "PgClusterLog")]
[OutputType(typeof(ClusterLogEntry))]
public sealed class GetPgClusterLogCommand : ClusterCmdlet
{
    /// <inheritdoc cref="GetPgClusterNodeCommand.Name"/>
    [Parameter(Position = 0, ValueFromPipeline = true, ValueFromPipelineByPropertyName = true)]
    [Alias("Node")]
    [ValidateNotNullOrEmpty]
    [SupportsWildcards]
    [NameFromObject("node")]
    [ArgumentCompleter(typeof(NodeCompleter))]
    public string[]? Name { get; set; }

    /// <summary>An operation report. The cmdlet returns the log entries from the time of that operation.</summary>
    [Parameter(ValueFromPipeline = true)]
    [ValidateNotNull]
    [Deserialized]
    public OperationReport? Operation { get; set; }

    /// <summary>
    /// The period to return, ending now. The default is 5m. With <c>-Operation</c>, this is the margin before and after the operation, and
    /// the default is 15s.
    /// </summary>
    [Parameter]
    [Duration]
    public TimeSpan? Duration { get; set; }

    /// <summary>The start of the period, as a time or as a duration such as <c>2h</c>. It replaces <c>-Duration</c>.</summary>
    [Parameter]
    [ValidateNotNull]
    [PastTime]
    public DateTimeOffset? Since { get; set; }

    /// <summary>The logs to read.</summary>
    [Parameter]
    [ValidateNotNullOrEmpty]
    [Choice(IsList = true)]
    public LogSource[] Source { get; set; } = [LogSource.Agent, LogSource.Postgres];

    /// <inheritdoc/>
    private protected override bool ContinuesAfterError => true;

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        if (Since is not null && (Duration is not null || Operation is not null))
        {
            throw new PgClusterException(Reason.InvalidArgument, "-Since cannot be combined with -Duration or -Operation");
        }

        var span = Duration ?? (Operation is null ? TimeSpan.FromMinutes(5) : TimeSpan.FromSeconds(15));
        if (span < TimeSpan.Zero || span > TimeSpan.FromDays(365))
        {
            throw new PgClusterException(Reason.InvalidArgument, $"-Duration is {span}; expected 0 to 365 days, such as 30s or 2h");
        }

        var diagnostics = await Client.GetDiagnosticsAsync(cancellationToken);

        // A piped report binds to -Operation, and its node also binds to -Name. That name is ignored, so that all nodes' logs are returned.
        var names = Input.IsPiped(nameof(Operation)) && Input.IsPiped(nameof(Name)) ? null : NamesBelow(Name);
        var nodes = NamePattern.Require(diagnostics.Nodes, names, name => name, "node", Reason.NodeNotFound);
        var since = Since ?? (Operation?.StartedAt ?? TimeProvider.System.GetUtcNow()) - span;
        var until = (Operation?.StartedAt.AddSeconds(Operation.DurationSeconds) + span) ?? DateTimeOffset.MaxValue;
        var log = await diagnostics.GetLogAsync(nodes, Source, since, until, cancellationToken);
        foreach (var note in log.Notes)
        {
            pipeline.Warning(note);
        }

        foreach (var entry in log.Entries)
        {
            await pipeline.WriteAsync(entry);
        }

        foreach (var failure in log.Failures)
        {
            await pipeline.WriteErrorAsync(ErrorTable.ToRecord(failure));
        }
    }
}
