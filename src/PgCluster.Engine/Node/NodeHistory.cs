using System.Collections.Concurrent;
using PgCluster.Engine.Leadership;

namespace PgCluster.Engine.Node;

/// <summary>
/// Queues the history entries for an agent's automatic actions. Many of those happen because etcd is unreachable, so the entries are
/// written after the next round in which etcd responds.
/// </summary>
internal sealed class NodeHistory(string node, string cluster, IClusterStore store, TimeProvider time)
{
    private readonly ConcurrentQueue<OperationReport> _due = [];
    private readonly ConcurrentDictionary<string, string> _last = new(StringComparer.Ordinal);

    /// <summary>The current time, to be passed later as the start of a report.</summary>
    public (DateTimeOffset At, long Clock) Now => (time.GetUtcNow(), time.GetTimestamp());

    /// <summary>Creates the report of an action that started at <paramref name="began"/> and has just finished.</summary>
    public OperationReport Describe(string kind, string why, (DateTimeOffset At, long Clock) began) => new()
    {
        Id = Guid.CreateVersion7(began.At).ToString("n"),
        Kind = kind,
        Cluster = cluster,
        Node = node,
        Outcome = OperationOutcome.Succeeded,
        Why = why,
        Actor = $"agent of {node}",
        StartedAt = began.At,
        DurationSeconds = time.GetElapsedTime(began.Clock).TotalSeconds,
        Steps = [],
    };

    /// <summary>
    /// Creates the report of a real or simulated election that needs an operator. It lists the reasons for or against each node.
    /// </summary>
    public OperationReport Describe(string kind, string why, string lost, ElectionVerdict verdict, (DateTimeOffset At, long Clock) began)
    {
        var report = Describe(kind, why, began);
        return report with
        {
            Node = null,
            Outcome = OperationOutcome.NeedsOperator,
            OldPrimary = lost,
            Steps =
            [
                .. verdict.Candidates.Select(c =>
                    new StepReport("candidate", StepPhase.Run, c.Node, 0, report.DurationSeconds, c.Eligible, string.Join("; ", c.Reasons)))
            ],
        };
    }

    /// <summary>Queues a report.</summary>
    public void Add(OperationReport report) => _due.Enqueue(report);

    /// <summary>Queues a report that every round would repeat, unless the last one of its kind had the same subject.</summary>
    /// <param name="about">The subject: the term, and the cause.</param>
    public void AddOnce(OperationReport report, string about)
    {
        if (_last.GetValueOrDefault(report.Kind) != about)
        {
            _last[report.Kind] = about;
            Add(report);
        }
    }

    /// <summary>Writes the queued reports, and stops at the first etcd error.</summary>
    public async Task WriteAsync(CancellationToken cancellationToken)
    {
        while (_due.TryDequeue(out var report))
        {
            try
            {
                await OperationHistory.AddAsync(store, report, cancellationToken);
            }
            catch (PgClusterException)
            {
                // The next round retries.
                _due.Enqueue(report);
                return;
            }
        }
    }
}
