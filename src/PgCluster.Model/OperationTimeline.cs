using static System.FormattableString;

namespace PgCluster;

/// <summary>The steps of an operation on a time axis.</summary>
/// <param name="report">The operation.</param>
public sealed class OperationTimeline(OperationReport report)
{
    internal bool IsDatabaseMove => OperationKinds.IsDatabaseMove(report.Kind);

    /// <summary>False where the steps are a list of findings that all begin at 0, such as the candidates of an election.</summary>
    internal bool IsSequence => report.Steps.Any(s => s.StartedSeconds > 0);

    internal double Seconds => report.Steps.Select(End).Append(report.DurationSeconds).Max();

    /// <summary>
    /// When clients began and ceased to wait, in seconds since the operation began. Null if they did not wait, or if no step marks the
    /// start of the pause, as in the drain of a node.
    /// </summary>
    internal (double From, double To)? Pause
    {
        get
        {
            // In a database move, clients wait from the step that stops writes. In any other operation, they wait from the poolers' pause.
            var pausing = IsDatabaseMove ? Find(StepNames.Stop, StepNames.Fence) : Find(StepNames.Pause);
            if (report.PausedSeconds is not { } seconds || pausing is not { } first)
            {
                return null;
            }

            var from = Math.Max(first.StartedSeconds, IsDatabaseMove ? 0 : ResumedAt - seconds);
            return (from, from + seconds);
        }
    }

    // The end of the pause; 0 without a resume step. The pause step also includes attempts that were given up, so its start can be earlier
    // than that of the real pause. Pause therefore counts PausedSeconds back from this time.
    private double ResumedAt => Find(StepNames.Resume) is { } resume ? End(resume) : 0;

    internal StepReport? PointOfNoReturn => report.Outcome == OperationOutcome.RolledBack ? null : Find(StepNames.Promote, StepNames.Flip);

    /// <summary>Draws a bar for each step, shaded where clients waited. Empty unless the report has a sequence of several steps.</summary>
    /// <param name="width">The width of the terminal in columns.</param>
    public string ToBars(int width)
    {
        if (!IsSequence || report.Steps.Count < 2)
        {
            return "";
        }

        var labelWidth = report.Steps.Max(s => BarLabel(s).Length);

        // 21 columns are reserved: two spaces, eight for the duration, ten for the longest mark, and one spare.
        var cells = Math.Clamp(width - labelWidth - 21, 10, 60);
        var seconds = Seconds;
        var final = PointOfNoReturn;

        // Without a pause, the range is empty (0, 0), and no cell is shaded.
        var waiting = Pause is var (from, to) ? Cells(from, to) : default;
        var lines = report.Steps.Select(step =>
        {
            var own = Cells(step.StartedSeconds, End(step));
            var bar = string.Concat(Enumerable.Range(0, cells).Select(i =>
            {
                if (i >= own.First && i < own.End)
                {
                    return '█';
                }

                return i >= waiting.First && i < waiting.End ? '░' : ' ';
            }));
            var mark = step == final ? " no return" : "";
            return $"{BarLabel(step).PadRight(labelWidth)} {bar} {Time(step.ElapsedSeconds),8}{(step.Succeeded ? mark : " FAILED")}";
        });
        return string.Join(
            '\n', report.PausedSeconds is { } paused ? lines.Append($"{(Pause is null ? "" : "░ ")}clients waited {Time(paused)}") : lines);

        // The cells of a period, without End. Even the shortest period gets one cell.
        (int First, int End) Cells(double start, double end)
        {
            var first = Math.Min((int)Math.Round(cells * start / seconds), cells - 1);
            return (first, Math.Max(first + 1, (int)Math.Round(cells * end / seconds)));
        }
    }

    internal static double End(StepReport step) => step.StartedSeconds + step.ElapsedSeconds;

    internal static string Label(StepReport step) =>
        VisibleText.Of(step.Phase == StepPhase.Run ? step.Name : $"{step.Phase.ToString().ToLowerInvariant()} {step.Name}");

    internal static string Time(double seconds) => seconds switch
    {
        < 0.01 => Invariant($"{seconds * 1000:0.#} ms"),
        < 1 => Invariant($"{seconds * 1000:0} ms"),
        < 120 => Invariant($"{seconds:0.##} s"),
        < 5400 => Invariant($"{seconds / 60:0.#} min"),
        < 172_800 => Invariant($"{seconds / 3600:0.#} h"),
        _ => Invariant($"{seconds / 86_400:0.#} d"),
    };

    /// <summary>The label of a step, with its node if the same step also runs on another one, as in a rolling restart.</summary>
    private string BarLabel(StepReport step)
    {
        var runsElsewhere = report.Steps.Any(other => (other.Name, other.Phase) == (step.Name, step.Phase) && other.Node != step.Node);
        return runsElsewhere && step.Node.Length > 0 ? $"{Label(step)} {VisibleText.Of(step.Node)}" : Label(step);
    }

    private StepReport? Find(params string[] names) => report.Steps.FirstOrDefault(s => s.Phase == StepPhase.Run && names.Contains(s.Name));
}
