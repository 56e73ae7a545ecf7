using Microsoft.Extensions.Logging;

namespace PgCluster.Tests.Simulation.Runtime;

/// <summary>Sends a process's log to the trace. The product logs an exception only for a defect, and that fails the run.</summary>
internal sealed class ProcessLogger<T>(SimulatedProcess process) : ILogger<T>
{
    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public bool IsEnabled(LogLevel logLevel) => logLevel >= (process.World.Trace is null ? LogLevel.Error : LogLevel.Information);

    public void Log<TState>(
        LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
    {
        process.World.Trace?.Write(process.Name, formatter(state, exception));
        if (exception is not null)
        {
            process.World.Fail($"{process.Name} has logged a defect: {exception}");
        }
    }
}
