using System.Xml.Linq;

namespace PgCluster.Build;

/// <summary>Expands the tables and lists of module/Views.xml into PowerShell's format file.</summary>
static class ViewWriter
{
    public static void Write(string source, string target)
    {
        var root = XElement.Load(source);
        foreach (var view in root.Descendants("Table").Concat(root.Descendants("List")).ToList())
        {
            var type = view.Attribute("Type")!.Value;
            Column[] columns = [.. view.Attribute("Columns")!.Value.Split(',').Select(text => Column.Parse(text.Trim(), view))];
            view.ReplaceWith(Tag(
                "View", Tag("Name", view.Attribute("Name")?.Value ?? type), Tag("ViewSelectedBy/TypeName", $"PgCluster.{type}"),
                view.Attribute("GroupBy") is { } group ? Tag("GroupBy/PropertyName", group.Value) : view.Element("GroupBy"),
                view.Name == "List" ? List(columns) : Table(columns, wraps: view.Attribute("Wrap") is not null)));
        }

        root.Save(target);
    }

    static XElement List(Column[] columns) => Tag(
        "ListControl/ListEntries/ListEntry/ListItems", columns.Select(column => Tag("ListItem", Tag("Label", column.Name), column.Cell)));

    /// <summary>A table with fixed widths shows each row at once, instead of waiting for the last.</summary>
    static XElement Table(Column[] columns, bool wraps) => Tag(
        "TableControl", columns[0].Width is null ? Tag("AutoSize") : null,
        Tag("TableHeaders", columns.Select(column => Tag(
            "TableColumnHeader", Tag("Label", column.Name), column.Width is null ? null : Tag("Width", column.Width),
            column.Format.StartsWith('0') ? Tag("Alignment", "Right") : null))),
        Tag("TableRowEntries/TableRowEntry", wraps ? Tag("Wrap") : null,
            Tag("TableColumnItems", columns.Select(column => Tag("TableColumnItem", column.Cell)))));

    static XElement Tag(string path, params object?[] content) =>
        path.Split('/', 2) is [var outer, var inner] ? new(outer, Tag(inner, content)) : new(path, content);

    /// <param name="Color">A script that returns the name of a color.</param>
    sealed record Column(string Name, string? Width, string Format, string? Color)
    {
        public XElement Cell => Tag(
            "ScriptBlock", Color is null ? Text : $"($color = {Color}) ? $PSStyle.Foreground.$color + {Text} + $PSStyle.Reset : {Text}");

        string Text => $"[PgCluster.Cmdlets.ViewCell]::Of($_.{Name}, '{Format}')";

        public static Column Parse(string text, XElement view)
        {
            var parts = text.Split(':', 2);
            var sized = parts[0].Split('/');
            return new(
                sized[0], sized.ElementAtOrDefault(1), parts.ElementAtOrDefault(1) ?? "",
                view.Elements("Color").FirstOrDefault(color => color.Attribute("Of")!.Value == sized[0])?.Value);
        }
    }
}
