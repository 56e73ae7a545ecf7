using System.Text;

namespace PgCluster.Agent.Commands;

/// <summary>A text table. Each column is as wide as its longest cell, except "Detail", which wraps at the end of the line.</summary>
internal static class TextTable
{
    private const string Gap = "  ";

    // Text that is wrapped to a narrower column is unreadable.
    private const int LeastDetail = 20;

    /// <summary>The lines of the table, with the headings first.</summary>
    /// <param name="width">The maximum number of characters in a line.</param>
    public static IEnumerable<string> Lines(IReadOnlyList<string> columns, IEnumerable<IReadOnlyList<string>> rows, int width)
    {
        IReadOnlyList<string>[] all = [columns, .. rows.Select(row => row.Select(VisibleText.Of).ToArray())];
        var widths = columns.Select((_, i) => all.Max(row => row[i].Split('\n').Max(line => line.Length))).ToArray();
        var detail = columns.ToList().IndexOf("Detail");
        if (detail >= 0)
        {
            var others = widths.Sum() - widths[detail] + (Gap.Length * (columns.Count - 1));
            widths[detail] = Math.Min(widths[detail], Math.Max(LeastDetail, width - others));
        }

        foreach (var row in all)
        {
            var cells = row.Select((text, i) => i == detail ? Wrap(text, widths[i]) : text.Split('\n')).ToArray();
            for (var line = 0; line < cells.Max(c => c.Length); line++)
            {
                yield return string.Join(Gap, cells.Select((c, i) => (line < c.Length ? c[line] : "").PadRight(widths[i]))).TrimEnd();
            }
        }
    }

    /// <summary>Breaks between words, and within one only where it is longer than a line.</summary>
    private static string[] Wrap(string text, int width)
    {
        var lines = new List<string>();
        foreach (var paragraph in text.Split('\n'))
        {
            var line = new StringBuilder();
            foreach (var word in paragraph.Split(' '))
            {
                var rest = word;
                if (line.Length > 0 && line.Length + 1 + rest.Length > width)
                {
                    lines.Add(line.ToString());
                    line.Clear();
                }
                else if (line.Length > 0)
                {
                    line.Append(' ');
                }

                for (; rest.Length > width; rest = rest[width..])
                {
                    lines.Add(rest[..width]);
                }

                line.Append(rest);
            }

            lines.Add(line.ToString());
        }

        return [.. lines];
    }
}
