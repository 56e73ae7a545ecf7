using static System.FormattableString;
using static PgCluster.Client.Pictures.Html;
using static PgCluster.OperationTimeline;

namespace PgCluster.Client.Pictures;

/// <summary>The report of a period of a cluster's history. Entries outside the period identify the primary at its start and end.</summary>
internal sealed class HistoryArticle(IReadOnlyList<OperationReport> history, DateTimeOffset from, DateTimeOffset to)
{
    private const int MostPauses = 20;

    private readonly List<OperationReport> _within =
        [.. history.Where(r => r.StartedAt >= from && r.StartedAt < to).OrderByDescending(r => r.StartedAt)];

    /// <summary>
    /// The entries that paused clients. An operation with a failover step, such as a drain, is left out: that failover has its own entry,
    /// so its pause would be counted twice.
    /// </summary>
    private IEnumerable<OperationReport> Pauses =>
        _within.Where(r => r.PausedSeconds is not null && r.Steps.All(s => s.Name != StepNames.Failover));

    public Html Draw(string title, bool isCut) => Of($"""
        <h1>{title}</h1>
        <p class='Faint'>{from:u} to {to:u}</p>
        {(isCut ? IncompleteWarning() : default)}
        {Figures(
            Figure(_within.Count, "operations"),
            Figure(_within.Count(r => MovesPrimary(r) && !r.Forced), "planned failovers"),
            Faults(_within.Count(r => MovesPrimary(r) && r.Forced), "unplanned failovers", Tone.Warn),
            Figure(Time(Pauses.Sum(r => r.PausedSeconds ?? 0)), "total planned pause time"),
            Faults(_within.Count(r => r.Outcome != OperationOutcome.Succeeded), "did not succeed"))}
        {Primaries()}
        {PauseBars()}
        {OperationTable()}
        """);

    private static bool MovesPrimary(OperationReport report) =>
        report is { Kind: OperationKinds.Failover or OperationKinds.Takeover, NewPrimary: not null }
        && report.NewPrimary != report.OldPrimary;

    private static string Day(DateTimeOffset time) => Invariant($"{time.UtcDateTime:MMM d HH:mm:ss}");

    private static Html Row(OperationReport r)
    {
        var outcome = Of($"<td class='{Words.ToneOf(r.Outcome)}'>{r.Outcome}");
        var subject = Of($"<td class='names'>{Words.Subject(r)}");
        var text = string.Join(": ", new[] { r.Why, OperationSummary.ChangeOf(r) }.Where(part => part.Length > 0));
        var why = Of($"{text} <span class='Faint'>by {r.Actor}</span> <span class='Bad' title='{r.Error}'>{r.ErrorReason}</span>");
        return Of($"<tr><td>{Day(r.StartedAt)}<th>{r.Kind}{outcome}{subject}<td>{Time(r.DurationSeconds)}<td class='text'>{why}");
    }

    private Html IncompleteWarning() => Finding(
        Tone.Warn, "Incomplete",
        Invariant($"The history keeps only the latest {history.Count} entries. The oldest is from {history.Min(r => r.StartedAt):u}."));

    private static Html Table(IEnumerable<OperationReport> reports)
    {
        var head = Of($"<thead><tr><th>Started<th>Kind<th>Outcome<th>Subject<th>Duration<th>Details");
        return Of($"<div class='wide'><table>{head}<tbody>{reports.Select(Row)}</table></div>");
    }

    private Html OperationTable()
    {
        var routine = _within.FindAll(OperationSummary.IsRoutine);
        var others = _within.FindAll(report => !OperationSummary.IsRoutine(report));
        return Of($"""
            {If(others.Count > 0, $"<h2>Operations</h2>{Table(others)}")}
            {If(routine.Count > 0, $"<details><summary>Routine entries of the agents: {routine.Count}</summary>{Table(routine)}</details>")}
            """);
    }

    private Html Primaries()
    {
        var moves = history.Where(MovesPrimary).OrderBy(r => r.StartedAt).ToList();

        // Before its first entry the cluster may not have existed.
        var first = Math.Max(0, history.Select(At).DefaultIfEmpty().Min());
        var last = (to - from).TotalSeconds;

        // A term is the time between two moves of the primary. The moves A and B give three: (null, A), (A, B) and (B, null).
        var terms = moves.Prepend(null).Zip(moves.Append(null), (began, ended) => (
            Node: PrimaryBetween(began, ended),
            Start: began is null ? first : Math.Max(first, At(began)),
            End: ended is null ? last : Math.Min(last, At(ended)),
            Began: began)).Where(t => t.Node is not null && t.End > t.Start).ToList();
        var chart = new Chart(first, last);
        foreach (var node in terms.GroupBy(t => t.Node!).OrderBy(g => g.Key, StringComparer.Ordinal))
        {
            chart.Row(
                node.Key, Time(node.Sum(t => t.End - t.Start)),
                node.Select(t => chart.Bar(t.Start, t.End, t.Began is { Forced: true } ? "changing" : "primary", t.Began?.Why ?? "")),
                "lane");
        }

        var drawn = chart.Draw(at => Day(from.AddSeconds(at)), ("primary", "primary"), ("changing", "primary after an unplanned failover"));
        return If(terms.Count > 0, $"<h2>Primary over time</h2>{drawn}");

        double At(OperationReport report) => (report.StartedAt - from).TotalSeconds;
    }

    private Html PauseBars()
    {
        var latest = Pauses.Take(MostPauses).Reverse().ToList();
        var chart = new Chart(0, latest.Max(r => r.PausedSeconds) ?? 0);
        foreach (var one in latest)
        {
            var seconds = one.PausedSeconds ?? 0;
            chart.Row(
                Day(one.StartedAt), Time(seconds),
                [chart.Bar(0, seconds, one.Outcome == OperationOutcome.Succeeded ? "step" : "failed", $"{one.Kind} {one.Why}")]);
        }

        return If(latest.Count > 0, $"<h2>Latest planned client pauses</h2>{chart.Draw(Time)}");
    }

    /// <summary>
    /// The primary between two consecutive moves, of which a null one stands for the start or the end of the history. The result is null if
    /// the two disagree, because a change between them is then missing from the history.
    /// </summary>
    private static string? PrimaryBetween(OperationReport? began, OperationReport? ended)
    {
        if (began is null)
        {
            return ended?.OldPrimary;
        }

        return ended is null || ended.OldPrimary == began.NewPrimary ? began.NewPrimary : null;
    }
}
