using System.Management.Automation;

namespace PgCluster.Cmdlets;

/// <summary>The faults of a file that Import-Csv passes on without an error.</summary>
internal static class CsvRow
{
    /// <summary>A spreadsheet saves a cleared row as a line of delimiters.</summary>
    public static bool IsBlank(PSObject? row) =>
        Cells(row) is [{ Value: "" }, _, ..] cells && cells.All(cell => string.IsNullOrWhiteSpace($"{cell.Value}"));

    /// <summary>A column Node or Cluster that is not recognized would send the row elsewhere.</summary>
    public static void VerifyHeadings(PSObject? row)
    {
        var (cause, remedy) = Cells(row).Select(cell => cell.Name).ToArray() switch
        {
            [var only] when only.AsSpan().ContainsAny(",;\t") => ($"only the column '{only}'", "specify the -Delimiter of Import-Csv"),
            var names when Array.Find(names, name => name != name.Trim()) is { } name => ($"a space in the heading '{name}'", "remove it"),
            _ => (null, null),
        };
        if (cause is not null)
        {
            throw new PgClusterException(Reason.InvalidArgument, $"the input has {cause}; {remedy}");
        }
    }

    /// <summary>Empty for anything but a plain row.</summary>
    public static PSPropertyInfo[] Cells(PSObject? row) =>
        row?.BaseObject is PSCustomObject && ObjectNames.TypeOf(row) is null ? [.. row.Properties] : [];
}
