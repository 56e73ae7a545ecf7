using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using PgCluster.Adapters.Postgres;

namespace PgCluster.Agent.Hosting;

/// <summary>The newest lines of this process's log. The rest is in the journal, which the agent's user may not read.</summary>
internal sealed class RecentLog : ILoggerProvider, ILogger
{
    private readonly ConcurrentQueue<LogLine> _lines = new();

    public static RecentLog OfProcess { get; } = new();

    public LogLine[] Read() => [.. _lines];

    public void Log<TState>(
        LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
    {
        var message = formatter(state, exception) + (exception is null ? "" : ": " + exception.Message);
        _lines.Enqueue(new(TimeProvider.System.GetUtcNow(), logLevel.ToString(), ServerLogReader.WithoutSecrets(message)));
        if (_lines.Count > ServerLogReader.MostLines)
        {
            _lines.TryDequeue(out _);
        }
    }

    public ILogger CreateLogger(string categoryName) => this;

    public bool IsEnabled(LogLevel logLevel) => true;

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public void Dispose()
    {
    }
}
