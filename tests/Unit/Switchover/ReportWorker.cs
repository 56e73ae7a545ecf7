using PgCluster.Engine.Switchover;
using PgCluster.Switchover;

namespace Shop;

public sealed class ReportWorker(SwitchoverDataSource database) : IPausable
{
    private readonly Lock _lock = new();
    private Task _job = Task.CompletedTask;
    private bool _paused;

    public async Task RunAsync(CancellationToken stopping)
    {
        await using var participant = await database.StartParticipantAsync(this, stopping);
        using var timer = new PeriodicTimer(TimeSpan.FromSeconds(1));
        while (await timer.WaitForNextTickAsync(stopping))
        {
            lock (_lock)
            {
                _job = _paused ? Task.CompletedTask : WriteReportAsync(stopping);
            }

            await _job;
        }
    }

    // Called before the cutover: start no new job, and wait for the running one.
    public Task PauseAsync(CancellationToken cancellationToken)
    {
        lock (_lock)
        {
            _paused = true;
            return _job.WaitAsync(cancellationToken);
        }
    }

    // Called after the cutover, and when the move fails or is cancelled.
    public Task ResumeAsync(CancellationToken cancellationToken)
    {
        lock (_lock)
        {
            _paused = false;
            return Task.CompletedTask;
        }
    }

    private async Task WriteReportAsync(CancellationToken stopping)
    {
        await using var connection = await database.OpenConnectionAsync(stopping);
        await using var command = connection.CreateCommand();
        command.CommandText = "INSERT INTO reports (orders) SELECT count(*) FROM orders";
        await command.ExecuteNonQueryAsync(stopping);
    }
}
