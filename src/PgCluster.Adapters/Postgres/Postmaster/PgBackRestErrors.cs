using System.Text.RegularExpressions;

namespace PgCluster.Adapters.Postgres;

/// <summary>
/// Finds the errors that pgBackRest prints into the server's log as archive_command or restore_command. Their time has no zone or is
/// missing, and PostgreSQL logs only the exit code.
/// </summary>
internal sealed partial class PgBackRestErrors
{
    private string? _error;
    private bool _mayContinue;

    /// <summary>Reads a line that is not a message of the server.</summary>
    public void Read(string line)
    {
        var match = FirstLine().Match(line);
        if (match.Success)
        {
            _error = "pgBackRest: " + match.Groups["message"].Value;
        }
        else if (_mayContinue && line.StartsWith(' '))
        {
            // The second line has the cause. Later ones can have the headers of a request.
            _error += " " + line.Trim();
        }

        _mayContinue = match.Success;
    }

    /// <summary>Returns the last error since the previous call, or null.</summary>
    public string? Take()
    {
        var error = _error;
        _error = null;
        _mayContinue = false;
        return error;
    }

    // A client cannot forge such a line, because PostgreSQL indents the further lines of a message with a tab.
    [GeneratedRegex(@"^([0-9-]{10} [0-9:.]{12} )?(P[0-9]{2} +)?ERROR: (?<message>\[[0-9]{3}\]: .*)")]
    private static partial Regex FirstLine();
}
