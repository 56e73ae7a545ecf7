namespace PgCluster.Adapters.PgBouncer;

/// <summary>The console's commands as text.</summary>
internal static class ConsoleCommands
{
    /// <summary>
    /// SQLSTATE of everything the console refuses: no rights, no such database, paused already, not paused, unknown command.
    /// </summary>
    public const string Refused = "08P01";

    /// <summary>SQLSTATE of a RELOAD that came to a mistake (1.25 and later).</summary>
    public const string ReadInPart = "F0000";

    // Of an argument, its quotes included.
    private const int Longest = 63;

    /// <summary>
    /// A command on one database. Quoted, because the console splits words; only where a name is too long for that it goes without, if it
    /// is a word.
    /// </summary>
    public static string On(string command, string database)
    {
        var quoted = $"\"{database.Replace("\"", "\"\"", StringComparison.Ordinal)}\"";
        return $"{command} {(quoted.Length > Longest && database.All(c => char.IsAsciiLetterOrDigit(c) || c == '_') ? database : quoted)}";
    }
}
