using System.Globalization;
using PgCluster.Adapters.Process;
using PgCluster.Engine.Poolers;

namespace PgCluster.Adapters.PgBouncer;

/// <content>
/// The rolling restart, for PgBouncer versions without -R. The process leaves new clients to the other processes on its port, exits when
/// its own clients have disconnected, and is started again. PgBouncer cannot cancel this, so the restart continues after the caller has
/// stopped waiting.
/// </content>
internal sealed partial class PgBouncerRestart
{
    private static readonly TimeSpan DrainInterval = TimeSpan.FromMilliseconds(100);

    private Rolling? _rolling;

    /// <summary>
    /// Makes the process stop accepting clients, unless a restart is already in progress. Must not run concurrently with a pause or with
    /// another call of this method.
    /// </summary>
    /// <exception cref="PgClusterException">As <see cref="PlanAsync"/>.</exception>
    public async Task<Rolling> BeginRollingAsync()
    {
        if (_rolling is { Done.IsCompleted: false })
        {
            return _rolling;
        }

        using var deadline = new CancellationTokenSource(ResponseTimeout, time);
        var console = await OpenAsync(deadline.Token);
        try
        {
            var (before, old) = await FindRollingAsync(console, deadline.Token);
            var process = ProcessIdentity.Find(old.Pid) ?? throw new IOException("the process has exited");

            // RELOAD detects an invalid configuration while the old process can still keep running.
            if ((await console.QueryAsync("RELOAD", deadline.Token)).Error is { } error)
            {
                throw PoolerRestartRule.Refusal(
                    pooler, $"its configuration is invalid ({error.Message}); correct the error shown in the PgBouncer log");
            }

            (await console.QueryAsync("SHUTDOWN WAIT_FOR_CLIENTS", deadline.Token)).ThrowIfError();
            var drop = new TaskCompletionSource();
            return _rolling = new Rolling(DescribeRolling(before, old), RollAsync(console, before, old, process, drop.Task), drop);
        }
        catch (Exception e) when (e is IOException or ServerErrorException or PgClusterException or OperationCanceledException)
        {
            await console.DisposeAsync();
            throw Unreachable(e);
        }
    }

    /// <summary>Waits for the new process.</summary>
    /// <param name="rolling">The restart in progress.</param>
    /// <param name="timeout">How long to wait for clients to disconnect.</param>
    /// <param name="mayDrop">Whether to disconnect the remaining clients, each after its current transaction.</param>
    /// <param name="cancellationToken">Cancels the wait, but not the restart.</param>
    /// <exception cref="PgClusterException">
    /// <see cref="Reason.StepTimeout"/>: clients are still connected. <see cref="Reason.NeedsOperator"/>: the new process does not respond.
    /// </exception>
    public async Task<PoolerRestart> WaitAsync(Rolling rolling, TimeSpan timeout, bool mayDrop, CancellationToken cancellationToken)
    {
        try
        {
            return await rolling.Done.WaitAsync(timeout, time, cancellationToken);
        }
        catch (TimeoutException) when (mayDrop)
        {
            rolling.Drop.TrySetResult();
            return await WaitAsync(rolling, ResponseTimeout, mayDrop: false, cancellationToken);
        }
        catch (TimeoutException)
        {
            var remedy = rolling.Drop.Task.IsCompleted
                ? "terminate their transactions and sessions"
                : "make the applications reconnect, or repeat the command with -Force to disconnect each client after its transaction";
            throw new PgClusterException(
                Reason.StepTimeout,
                $"pooler {pooler} no longer accepts new clients, and will restart when its remaining clients have disconnected; {remedy}")
                {
                    Target = pooler
                };
        }
    }

    private PoolerRestart DescribeRolling(PoolerSnapshot snapshot, PoolerProcess process) =>
        Describe(snapshot, process) with { Rolling = true, Dropped = 0, LosePrepared = 0 };

    private async Task<(PoolerSnapshot Snapshot, PoolerProcess Process)> FindRollingAsync(
        WireConnection console, CancellationToken cancellationToken)
    {
        var (snapshot, process) = await FindAsync(console, mayDrop: true, cancellationToken);
        var isShared = address.IsSocket
            && SocketOwners.SharesPort(process.Pid, int.Parse(snapshot.Setting("listen_port"), CultureInfo.InvariantCulture));
        return PoolerRestartRule.ObjectionToRolling(pooler, snapshot.Version, isShared) is { } objection
            ? throw objection
            : (snapshot, process);
    }

    private async Task<PoolerRestart> RollAsync(
        WireConnection console, PoolerSnapshot before, PoolerProcess old, ProcessIdentity process, Task drop)
    {
        await using var disposal = console;
        var mark = Guid.NewGuid().ToString("n");
        var successor = Successor(old, mark) with { Arguments = PgBouncerArguments.WithoutOnlineRestart(old.Arguments) };
        var output = new SuccessorLog(LogOf(before, old), LogFileOf(before, old));
        var dropped = await DrainAsync(console, drop);
        await process.WaitForExitAsync(time, CancellationToken.None);
        var began = time.GetTimestamp();
        using var child = await DetachedProcess.StartAsync(successor, output.Output, CancellationToken.None);
        return await ReportAsync(DescribeRolling(before, old) with { Dropped = dropped }, before, mark, output, began);
    }

    /// <summary>
    /// Waits for the clients, then tells the process to exit, because it would otherwise also wait for console connections. Returns the
    /// number of clients that this disconnects.
    /// </summary>
    private async Task<int> DrainAsync(WireConnection console, Task drop)
    {
        var clients = 0;
        try
        {
            await time.WaitWhileAsync(
                async () =>
                    (clients = (await PoolerSnapshots.ReadAsync(console, CancellationToken.None)).Clients.Count) > 0 && !drop.IsCompleted,
                DrainInterval, CancellationToken.None);

            await console.QueryAsync("SHUTDOWN WAIT_FOR_SERVERS", CancellationToken.None);
        }
        catch (Exception e) when (e is IOException or ServerErrorException)
        {
            // The process has exited, or will exit without the command.
        }

        return clients;
    }

    /// <summary>A rolling restart in progress.</summary>
    /// <param name="Plan">The state before the restart.</param>
    /// <param name="Done">Completes when the new process responds.</param>
    /// <param name="Drop">Complete it to stop waiting for clients.</param>
    public sealed record Rolling(PoolerRestart Plan, Task<PoolerRestart> Done, TaskCompletionSource Drop);
}
