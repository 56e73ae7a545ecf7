namespace PgCluster.Switchover;

/// <summary>An application's registration as a participant of database moves. It lasts until it is disposed.</summary>
public sealed class SwitchoverParticipant : IAsyncDisposable
{
    private readonly PostgresMessageLog _log;

    internal SwitchoverParticipant(SwitchoverNode node, PostgresMessageLog log)
    {
        Node = node;
        _log = log;
    }

    /// <summary>The participant, which shows the state of the move and can cancel it.</summary>
    public SwitchoverNode Node { get; }

    /// <summary>Stops the participant. Cancels a run that it takes part in, and resumes the application.</summary>
    public async ValueTask DisposeAsync()
    {
        await Node.DisposeAsync().ConfigureAwait(false);
        await _log.DisposeAsync().ConfigureAwait(false);
    }
}
