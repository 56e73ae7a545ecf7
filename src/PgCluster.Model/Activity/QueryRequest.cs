namespace PgCluster;

/// <summary>A statement that runs with the caller's own login. It is not a record, so that its password is never printed.</summary>
internal sealed class QueryRequest(string sql)
{
    public string Sql => sql;

    /// <summary>The values by their placeholders, such as $1 or @name.</summary>
    public required IReadOnlyDictionary<string, object?> Parameters { get; init; }

    public TimeSpan? Timeout { get; init; }

    public string? Database { get; init; }

    public string? User { get; init; }

    public string? Password { get; init; }

    /// <summary>Receives the server's messages, and whether each is a warning.</summary>
    public required Action<string, bool> Notify { get; init; }

    /// <summary>Receives the column names and the values of each row.</summary>
    public required Func<string[], object?[], Task> WriteRow { get; init; }

    /// <summary>Returns false when further rows are of no use. The SQL still runs to its end.</summary>
    public required Func<bool> WantsRows { get; init; }
}
