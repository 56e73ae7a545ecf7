namespace PgCluster.Adapters.PgBouncer;

/// <summary>The result of one simple query: rows with named columns, or an error.</summary>
internal sealed class QueryResult
{
    private readonly Dictionary<string, int> _columns = new(StringComparer.Ordinal);
    private readonly List<string?[]> _rows = [];

    /// <summary>The error; null when there was none.</summary>
    public ServerErrorException? Error { get; set; }

    /// <summary>The tag of CommandComplete; null when none was received.</summary>
    public string? Tag { get; set; }

    public int RowCount => _rows.Count;

    public void SetColumns(string[] names)
    {
        _columns.Clear();
        for (var i = 0; i < names.Length; i++)
        {
            _columns[names[i]] = i;
        }
    }

    public void Add(string?[] row) => _rows.Add(row);

    /// <summary>The cell as text; null when it is NULL or this version has no such column.</summary>
    public string? Text(int row, string column) =>
        _columns.TryGetValue(column, out var index) && index < _rows[row].Length ? _rows[row][index] : null;

    /// <summary>The cell as a number; 0 when it is NULL, absent or not a number.</summary>
    public int Number(int row, string column) =>
        int.TryParse(Text(row, column), System.Globalization.CultureInfo.InvariantCulture, out var number) ? number : 0;

    /// <summary>Removes the rows whose cell in a column is not wanted.</summary>
    public QueryResult Keep(string column, Func<string, bool> isWanted)
    {
        _rows.RemoveAll(row => _columns.TryGetValue(column, out var index) && !isWanted(row[index] ?? ""));
        return this;
    }

    public void ThrowIfError()
    {
        if (Error is not null)
        {
            throw Error;
        }
    }
}

/// <summary>An ErrorResponse from the server, with its SQLSTATE. The connection stays usable unless the severity is FATAL.</summary>
internal sealed class ServerErrorException : Exception
{
    public ServerErrorException(string severity, string sqlState, string text)
        : base($"{severity} {sqlState}: {text}")
    {
        Severity = severity;
        SqlState = sqlState;
    }

    /// <summary>ERROR, FATAL or PANIC.</summary>
    public string Severity { get; }

    /// <summary>The five-character error code.</summary>
    public string SqlState { get; }
}
