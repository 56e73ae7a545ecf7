using Microsoft.Extensions.Logging;

namespace PgCluster.Client;

internal enum ClientLogLevel
{
    Debug = 0,

    Information,

    /// <summary>The highest level. Errors are not logged, because the calls report them.</summary>
    Warning,
}

/// <summary>Receives a connection's log on any thread. It must not block or throw.</summary>
internal delegate void ClientLog(ClientLogLevel level, string text);

/// <summary>Forwards the logs of the lower layers to a <see cref="ClientLog"/>, so that callers need no logging package.</summary>
internal sealed class ClientLoggerFactory(ClientLog log) : ILoggerFactory
{
    public ILogger CreateLogger(string categoryName) => new Logger(log);

    public void AddProvider(ILoggerProvider provider) => throw new NotSupportedException();

    public void Dispose()
    {
    }

    private sealed class Logger(ClientLog log) : ILogger
    {
        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => logLevel is not (LogLevel.None or LogLevel.Trace);

        public void Log<TState>(
            LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
        {
            if (IsEnabled(logLevel))
            {
                var text = formatter(state, exception);
                log(
                    logLevel switch
                    {
                        LogLevel.Debug => ClientLogLevel.Debug,
                        LogLevel.Information => ClientLogLevel.Information,
                        _ => ClientLogLevel.Warning
                    },
                    exception is null ? text : $"{text}: {exception.Message}");
            }
        }
    }
}
