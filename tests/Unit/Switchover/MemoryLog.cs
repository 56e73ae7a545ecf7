using PgCluster.Engine.Switchover;
using PgCluster.Switchover;

namespace PgCluster.Tests.Unit.Switchover;

/// <summary>An in-memory log that can simulate a lost connection.</summary>
internal sealed class MemoryLog : ISwitchoverControl
{
    private readonly Lock _sync = new();
    private readonly List<SwitchoverMessage> _messages = [];
    private TaskCompletionSource _more = New();

    public bool IsCut { get; set; }

    public SwitchoverPointer Pointer { get; set; }

    public IReadOnlyList<SwitchoverMessage> Messages
    {
        get
        {
            lock (_sync)
            {
                return [.. _messages];
            }
        }
    }

    /// <summary>Each participant needs a connection of its own, which remembers how far that participant has read.</summary>
    public ISwitchoverLog Connect() => new Connection(this);

    public Task AppendAsync(SwitchoverMessage message, CancellationToken cancellationToken)
    {
        lock (_sync)
        {
            ThrowIfCut();
            _messages.Add(message with { Position = _messages.Count + 1 });
            _more.SetResult();
            _more = New();
        }

        return Task.CompletedTask;
    }

    public Task<SwitchoverPointer> ReadPointerAsync(CancellationToken cancellationToken) => Task.FromResult(Pointer);

    public Task EndRunAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    private static TaskCompletionSource New() => new(TaskCreationOptions.RunContinuationsAsynchronously);

    private void ThrowIfCut()
    {
        if (IsCut)
        {
            throw new PgClusterException(Reason.PostgresUnavailable, "cut");
        }
    }

    private sealed class Connection(MemoryLog log) : ISwitchoverLog
    {
        private long _readTo;

        public Task<long> GetLastPositionAsync(CancellationToken cancellationToken) => Task.FromResult((long)log.Messages.Count);

        public Task<long> GetLastResetAsync(CancellationToken cancellationToken) =>
            Task.FromResult(log.Messages.LastOrDefault(message => message.Type == SwitchoverMessageType.Reset)?.Position ?? 0);

        public Task AppendAsync(SwitchoverMessage message, CancellationToken cancellationToken) =>
            log.AppendAsync(message, cancellationToken);

        public Task<IReadOnlyList<SwitchoverMessage>> ReadAsync(long after, CancellationToken cancellationToken)
        {
            log.ThrowIfCut();
            _readTo = after;
            return Task.FromResult<IReadOnlyList<SwitchoverMessage>>([.. log.Messages.Skip((int)after)]);
        }

        public Task WaitAsync(CancellationToken cancellationToken)
        {
            lock (log._sync)
            {
                log.ThrowIfCut();

                // Return immediately if messages were appended since the last read.
                return log._messages.Count > _readTo ? Task.CompletedTask : log._more.Task.WaitAsync(cancellationToken);
            }
        }
    }
}
