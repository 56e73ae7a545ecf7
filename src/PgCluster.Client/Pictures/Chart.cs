namespace PgCluster.Client.Pictures;

/// <summary>Rows on one axis. Places are percentages, so that a chart fits any width while its text keeps its size.</summary>
internal sealed class Chart(double from, double to)
{
    private readonly List<Html> _rows = [];

    public (double From, double To)? Band { get; init; }

    public double? Mark { get; init; }

    public bool Shows(double start, double end) => end >= from && start <= to;

    /// <summary>A bar, or with a height from 0 to 1 a column. The shortest still has its outline.</summary>
    public Html Bar(double start, double end, string style, string tip, double? height = null) => Html.If(
        Shows(start, end),
        $"""<rect class='{style}' x='{X(start):0.##}%' width='{Math.Max(0.05, X(end) - X(start)):0.##}%' y='{100 - (height * 100) ?? 18:0.#}%' height='{height * 100 ?? 64:0.#}%'><title>{tip}</title></rect>""");

    public void Row(string name, string value, IEnumerable<Html> bars, string style = "")
    {
        var band = Band is var (start, end) ? Bar(start, end, "waiting", "clients paused", 1) : default;
        var mark = Mark is { } at && Shows(at, at) ? Html.Of($"<line x1='{X(at):0.##}%' x2='{X(at):0.##}%' y2='100%'/>") : default;
        var picture = Html.Of($"<svg role='img' aria-label='{name}'>{band}{bars}{mark}</svg>");
        _rows.Add(Html.Of($"<div class='row {style}'><span>{name}</span>{picture}<span>{value}</span></div>\n"));
    }

    public void Gap() => Row("", "", [], "gap");

    public Html Draw(Func<double, string> tick, params IEnumerable<(string Style, string Text)> legend) => Html.Of($"""
        <figure>{_rows}<div class='row'><span></span><div class='axis'>{((double[])[from, (from + to) / 2, to]).Select(at => Html.Of($"<span>{tick(at)}</span>"))}</div></div>
        <figcaption>{legend.Select(key => Html.Of($"<span><svg>{(key.Style == "mark" ? Html.Of($"<line x1='6' x2='6' y2='12'/>") : Html.Of($"<rect class='{key.Style}' width='12' height='12'/>"))}</svg>{key.Text}</span>"))}</figcaption></figure>
        """);

    private double X(double at) => to > from ? Math.Clamp(100 * (at - from) / (to - from), 0, 100) : 0;
}
