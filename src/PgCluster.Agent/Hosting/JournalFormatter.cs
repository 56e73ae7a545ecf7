using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Logging.Console;

namespace PgCluster.Agent.Hosting;

/// <summary>Writes log entries with their journal priority. Text has no timestamp, because the journal adds one.</summary>
internal sealed class JournalFormatter(LogFormat format) : ConsoleFormatter(FormatterName)
{
    public const string FormatterName = "journal";

    // The JSON formatter is not public, and only a service provider can create it.
    private static readonly Lazy<ConsoleFormatter> Json = new(() => new ServiceCollection()
        .AddLogging(logging => logging.AddJsonConsole(LogFormats.ConfigureJson))
        .BuildServiceProvider()
        .GetServices<ConsoleFormatter>()
        .First(formatter => formatter.Name == ConsoleFormatterNames.Json));

    public override void Write<TState>(in LogEntry<TState> logEntry, IExternalScopeProvider? scopeProvider, TextWriter textWriter)
    {
        if (format == LogFormat.Json)
        {
            textWriter.Write(Journal.Prefix(logEntry.LogLevel));
            Json.Value.Write(in logEntry, scopeProvider, textWriter);
            return;
        }

        var message = logEntry.Formatter(logEntry.State, logEntry.Exception);
        textWriter.Write(Journal.Lines(logEntry.LogLevel, logEntry.Exception is null ? message : $"{message}: {logEntry.Exception}"));
    }
}
