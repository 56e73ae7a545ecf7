using Microsoft.Extensions.Logging.Console;

namespace PgCluster.Agent.Hosting;

/// <summary>How a daemon writes its log.</summary>
internal enum LogFormat
{
    Text,
    Json,
}

/// <summary>
/// Chooses the format. It is a variable and no configuration key, because it belongs to a host, and because agents of older versions
/// refuse unknown keys.
/// </summary>
internal static class LogFormats
{
    public const string Variable = "PGCLUSTER_LOG_FORMAT";

    /// <summary>Without a choice: text on a terminal, and JSON elsewhere.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.InvalidConfiguration"/>.</exception>
    public static LogFormat Choose(string? chosen, bool isRedirected) => chosen?.ToUpperInvariant() switch
    {
        null or "" => isRedirected ? LogFormat.Json : LogFormat.Text,
        "TEXT" => LogFormat.Text,
        "JSON" => LogFormat.Json,
        _ => throw new PgClusterException(
            Reason.InvalidConfiguration, $"{Variable} is '{chosen}'; expected text or json") { Target = Variable },
    };

    public static void ConfigureJson(JsonConsoleFormatterOptions options) => options.TimestampFormat = "O";
}
