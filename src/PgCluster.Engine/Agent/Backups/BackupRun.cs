namespace PgCluster.Engine.Agent;

/// <summary>The backup that this node is taking. The backup loop of the next supervisor joins it instead of starting another.</summary>
#pragma warning disable CA1001 // Its token source has no handle or timer.
internal sealed class BackupRun(LongWork work)
#pragma warning restore CA1001
{
    private CancellationTokenSource _cancel = new();
    private Task _running = Task.CompletedTask;
    private string? _requestId;

    /// <param name="requestId">Null for a scheduled backup.</param>
    /// <param name="cancellationToken">Also cancels the backup, unless the supervisor is only being replaced.</param>
    public async Task RunAsync(BackupType type, string? requestId, bool isExtra, CancellationToken cancellationToken)
    {
        try
        {
            if (_running.IsCompleted || _requestId != requestId)
            {
                await Task.WhenAny(_running).WaitAsync(cancellationToken);
                (_cancel, _requestId) = (new(), requestId);
                _running = BackUpAsync(type, isExtra);
            }

            await _running.WaitAsync(cancellationToken);
        }
        catch (OperationCanceledException) when (!work.Node.MembersHaveChanged)
        {
            await CancelAsync();
            throw;
        }
    }

    public async Task CancelAsync()
    {
        await _cancel.CancelAsync();
        await _running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private async Task BackUpAsync(BackupType type, bool isExtra)
    {
        try
        {
            Report(0);
            await work.Node.Backups.Repository.BackUpAsync(type, _requestId, isExtra, percent => Report(percent), _cancel.Token);
        }
        finally
        {
            Report(null);
        }

        void Report(int? percent) => work.UpdateBackupState(state => state with { Percent = percent });
    }
}
