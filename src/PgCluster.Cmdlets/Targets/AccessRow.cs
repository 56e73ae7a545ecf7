using System.Globalization;
using System.Management.Automation;

namespace PgCluster.Cmdlets;

/// <summary>One line of pg_hba.conf, from the column Rule of a row or from its columns Type to Method.</summary>
/// <param name="Line">The rule, with its comment if it comes from the column Rule.</param>
internal sealed record AccessRow(string Line)
{
    private const string RuleColumn = nameof(ClusterAccessRule.Rule);
    private const string AddressColumn = nameof(ClusterAccessRule.Address);

    private static readonly string[] Fields = ["Type", "Database", "User", AddressColumn, "Method"];
    private static readonly string[] MapFields = ["Map", "SystemUser", "DatabaseUser"];
    private static readonly string[] Columns = [.. typeof(ClusterAccessRule).GetProperties().Select(property => property.Name)];

    /// <summary>Null if the column is missing, or is empty as for a generated rule.</summary>
    public int? Position { get; init; }

    public bool HasPositionColumn { get; init; }

    /// <summary>
    /// True if the line was composed from the columns Type to Method, because the row has no Rule. Such a line lacks the comment that marks
    /// a generated rule.
    /// </summary>
    public bool IsComposed { get; init; }

    /// <summary>True for a row of a file, which may have been edited.</summary>
    public bool IsExported { get; init; }

    /// <summary>True if the row belongs to another cluster than the one that is changed.</summary>
    public bool IsCopy { get; init; }

    /// <summary>True if <see cref="Line"/> is a line of pg_ident.conf instead.</summary>
    public bool IsUserMap { get; init; }

    public static bool HasUserMap(PSObject row) => row.Properties[nameof(ClusterUserMap.SystemUser)] is not null;

    /// <summary>Call it on the pipeline thread.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.InvalidArgument"/>.</exception>
    public static AccessRow ReadUserMap(PSObject row)
    {
        var line = string.Join(' ', MapFields.Select(column => Cell(row, column)));
        if (Array.Find(MapFields, column => Cell(row, column).Length == 0) is { } missing)
        {
            throw Invalid($"the row '{line}' has no {missing}; complete it, or remove it");
        }

        return new(line) { IsUserMap = true };
    }

    /// <summary>False for an object that has neither a Rule nor the columns of one.</summary>
    public static bool IsRule(PSObject row) =>
        row.Properties[RuleColumn] is not null || (row.Properties["Type"] is not null && row.Properties["Method"] is not null);

    /// <summary>Call it on the pipeline thread. Rule may be a list.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.InvalidArgument"/>.</exception>
    public static AccessRow[] Read(PSObject row)
    {
        var rule = row.Properties[RuleColumn]?.Value;
        var cells = LanguagePrimitives.GetEnumerable(rule)?.Cast<object?>() ?? [rule];
        string[] lines = [.. cells.Select(cell => OptionTable.Text(cell).Trim()).Where(line => line.Length > 0)];
        if (lines is [var only])
        {
            VerifyFields(row, only);
        }

        var isComposed = lines is [];
        var common = new AccessRow("")
        {
            Position = ReadPosition(row),
            HasPositionColumn = row.Properties[nameof(Position)] is not null,
            IsComposed = isComposed,
            IsExported = row.BaseObject is PSCustomObject && ObjectNames.TypeOf(row) is null,
        };
        return [.. (isComposed ? [Compose(row)] : lines).Select(line => common with { Line = line })];
    }

    /// <summary>True if the line consists of these words, and at most a comment.</summary>
    public static bool HasWords(string line, string words)
    {
        var whole = Words(line) + " ";
        var start = Words(words);
        if (!whole.StartsWith(start, StringComparison.Ordinal))
        {
            return false;
        }

        var rest = whole[start.Length..].TrimStart();
        return rest is "" or ['#', ..];
    }

    /// <summary>Cuts the line at its first '=', as in "ldap ldapbindpasswd=...", because the method's options may be secret.</summary>
    public static string Shown(string line) => line.Split('=') is [var start, _, ..] ? start + "=..." : line;

    /// <summary>
    /// Refuses a row whose column Rule disagrees with its columns Type to Method, because it is unknown which of them the user has edited.
    /// A comparison with the cluster's rules would not tell, because the file may already have been applied.
    /// </summary>
    private static void VerifyFields(PSObject row, string line)
    {
        var present = Fields.Where(column => row.Properties[column] is not null).ToList();
        var cells = present.Select(column => Words(Cell(row, column))).Where(cell => cell.Length > 0).ToList();

        bool agrees;
        if (present.Count == Fields.Length)
        {
            // All five columns must be empty, or spell the whole rule.
            agrees = cells.Count == 0 || HasWords(line, string.Join(' ', cells));
        }
        else
        {
            // The columns that are present must occur in the rule. A row that also has an unknown column is not compared.
            agrees = FindUnknownColumn(row) is not null || cells.TrueForAll(cell => Contains(line, cell));
        }

        if (!agrees)
        {
            throw Invalid(
                $"the Rule '{Shown(line)}' differs from the columns '{Shown(string.Join(' ', cells))}' of its row; "
                + "to apply the columns, remove the column Rule, for example with Select-Object -ExcludeProperty Rule");
        }
    }

    private static string Compose(PSObject row)
    {
        if (FindUnknownColumn(row) is { } unknown)
        {
            throw Invalid($"the input has the unknown column '{unknown}'; write options into Method, or omit it with Select-Object");
        }

        var line = Words(string.Join(' ', Fields.Select(column => Cell(row, column))));
        var isLocal = Cell(row, "Type").Equals("local", StringComparison.OrdinalIgnoreCase);

        // Every column needs a value, except the Address of a local rule.
        if (Array.Find(Fields, column => Cell(row, column).Length == 0 && !(isLocal && column == AddressColumn)) is { } missing)
        {
            throw Invalid($"the row '{Shown(line)}' has no Rule and no {missing}; complete it, or remove it");
        }

        return line;
    }

    private static int? ReadPosition(PSObject row) => Cell(row, nameof(Position)) switch
    {
        "" => null,
        var text when int.TryParse(text, CultureInfo.InvariantCulture, out var position) => position,
        var text => throw Invalid($"the Position of a rule is '{text}'; expected an integer"),
    };

    private static string? FindUnknownColumn(PSObject row) =>
        row.Properties.Select(column => column.Name).Except(Columns, StringComparer.OrdinalIgnoreCase).FirstOrDefault();

    private static bool Contains(string line, string words) => $" {Words(line)} ".Contains($" {words} ", StringComparison.Ordinal);

    private static string Cell(PSObject row, string column) => OptionTable.Text(row.Properties[column]?.Value).Trim();

    private static string Words(string text) => string.Join(' ', text.Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries));

    private static PgClusterException Invalid(string message) => new(Reason.InvalidArgument, message);
}
