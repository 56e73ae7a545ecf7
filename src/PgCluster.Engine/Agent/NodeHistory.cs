using System.Collections.Concurrent;
using PgCluster.Engine.Rules;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Agent;

/// <summary>
/// What an agent has decided by itself, for the cluster's history. Much of it is decided because the store is away: it is kept, and written
/// after the next look at which the store answers.
/// </summary>
internal sealed class NodeHistory(string node, string cluster, IClusterStore store, TimeProvider time)
{
    private readonly ConcurrentQueue<OperationReport> _due = [];
    private readonly ConcurrentDictionary<string, string> _last = new(StringComparer.Ordinal);

    /// <summary>The moment something begins, for the report of it.</summary>
    public (DateTimeOffset At, long Clock) Now => (time.GetUtcNow(), time.GetTimestamp());

    /// <summary>The report of something that began then and is over now.</summary>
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
    /// The same of an election, held or thought through, that leaves the cluster to a person; with what speaks against each node.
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

    /// <summary>Keeps a report until it is written.</summary>
    public void Add(OperationReport report) => _due.Enqueue(report);

    /// <summary>The same for what is decided at every look anew: once, until the same kind of thing is about something else.</summary>
    /// <param name="about">The term it is decided in, and the cause.</param>
    public void AddOnce(OperationReport report, string about)
    {
        if (_last.GetValueOrDefault(report.Kind) != about)
        {
            _last[report.Kind] = about;
            Add(report);
        }
    }

    /// <summary>Writes what is due, as far as the store answers.</summary>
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
                // The next look tries again.
                _due.Enqueue(report);
                return;
            }
        }
    }
}
