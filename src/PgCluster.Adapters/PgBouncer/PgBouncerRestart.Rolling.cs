using System.Globalization;
using PgCluster.Adapters.Process;
using PgCluster.Engine.Rules;

namespace PgCluster.Adapters.PgBouncer;

/// <content>
/// The restart of a PgBouncer that has no -R: it leaves new clients to the other processes on its port, ends when its own have left, and is
/// started again. PgBouncer cannot call that off, so it goes on when the caller has stopped waiting.
/// </content>
internal sealed partial class PgBouncerRestart
{
    private static readonly TimeSpan DrainInterval = TimeSpan.FromMilliseconds(100);

    private Rolling? _rolling;

    /// <summary>
    /// Stops the process from taking clients, unless that was done already. No pause may meet it, and no other call of this.
    /// </summary>
    /// <exception cref="PgClusterException">As <see cref="PlanAsync"/>.</exception>
    public async Task<Rolling> BeginRollingAsync()
    {
        if (_rolling is { Done.IsCompleted: false })
        {
            return _rolling;
        }

        using var budget = new CancellationTokenSource(AnswerBudget, time);
        var console = await OpenAsync(budget.Token);
        try
        {
            var (before, old) = await FindRollingAsync(console, budget.Token);
            var process = ProcessIdentity.Find(old.Pid) ?? throw new IOException("it has ended");

            // A file that the new process would not start with is found while the old one can still go on.
            if ((await console.QueryAsync("RELOAD", budget.Token)).Error is { } error)
            {
                throw PoolerRestartRule.Refusal(pooler, $"it cannot read its configuration ({error.Message}): correct what its log names");
            }

            (await console.QueryAsync("SHUTDOWN WAIT_FOR_CLIENTS", budget.Token)).ThrowIfError();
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
    /// <param name="rolling">What was begun.</param>
    /// <param name="patience">How long clients have to leave.</param>
    /// <param name="mayDrop">Whether those that stay longer are dropped, each after its transaction.</param>
    /// <param name="cancellationToken">Ends the wait, not the restart.</param>
    /// <exception cref="PgClusterException">
    /// <see cref="Reason.StepTimeout"/>: clients are still there; <see cref="Reason.NeedsOperator"/>: the new process does not answer.
    /// </exception>
    public async Task<PoolerRestart> WaitAsync(Rolling rolling, TimeSpan patience, bool mayDrop, CancellationToken cancellationToken)
    {
        try
        {
            return await rolling.Done.WaitAsync(patience, time, cancellationToken);
        }
        catch (TimeoutException) when (mayDrop)
        {
            rolling.Drop.TrySetResult();
            return await WaitAsync(rolling, AnswerBudget, mayDrop: false, cancellationToken);
        }
        catch (TimeoutException)
        {
            var remedy = rolling.Drop.Task.IsCompleted
                ? "End their transactions and sessions"
                : "Let the applications connect anew, or repeat this with -Force, which drops each after its transaction";
            throw new PgClusterException(
                Reason.StepTimeout,
                $"PgBouncer of {pooler} takes no new clients, and is started again when its last ones have left. {remedy}.")
                {
                    Target = pooler
                };
        }
    }

    private PoolerRestart DescribeRolling(PoolerSnapshot look, PoolerProcess process) =>
        Describe(look, process) with { Rolling = true, Dropped = 0, LosePrepared = 0 };

    private async Task<(PoolerSnapshot Look, PoolerProcess Process)> FindRollingAsync(
        WireConnection console, CancellationToken cancellationToken)
    {
        var (look, process) = await FindAsync(console, mayDrop: true, cancellationToken);
        var isShared = address.IsSocket
            && SocketOwners.SharesPort(process.Pid, int.Parse(look.Setting("listen_port"), CultureInfo.InvariantCulture));
        return PoolerRestartRule.ObjectionToRolling(pooler, look.Version, isShared) is { } objection ? throw objection : (look, process);
    }

    private async Task<PoolerRestart> RollAsync(
        WireConnection console, PoolerSnapshot before, PoolerProcess old, ProcessIdentity process, Task drop)
    {
        await using var disposal = console;
        var mark = Guid.NewGuid().ToString("n");
        var successor = Successor(old, mark) with { Arguments = PgBouncerArguments.WithoutTakeover(old.Arguments) };
        var said = new SuccessorLog(LogOf(before, old), LogFileOf(before, old));
        var dropped = await DrainAsync(console, drop);
        await process.WaitForExitAsync(time, CancellationToken.None);
        var began = time.GetTimestamp();
        using var child = await DetachedProcess.StartAsync(successor, said.Output, CancellationToken.None);
        return await ReportAsync(DescribeRolling(before, old) with { Dropped = dropped }, before, mark, said, began);
    }

    /// <summary>Tells the process to end, for which it would wait for its consoles too. Returns how many clients that drops.</summary>
    private async Task<int> DrainAsync(WireConnection console, Task drop)
    {
        var clients = 0;
        try
        {
            while ((clients = (await PoolerSnapshots.ReadAsync(console, CancellationToken.None)).Clients.Count) > 0 && !drop.IsCompleted)
            {
                await Task.Delay(DrainInterval, time, CancellationToken.None);
            }

            await console.QueryAsync("SHUTDOWN WAIT_FOR_SERVERS", CancellationToken.None);
        }
        catch (Exception e) when (e is IOException or ServerErrorException)
        {
            // It has ended, or will by itself.
        }

        return clients;
    }

    /// <summary>A rolling restart that has begun.</summary>
    /// <param name="Plan">What it found.</param>
    /// <param name="Done">Ends when the new process answers.</param>
    /// <param name="Drop">Ends the wait for clients.</param>
    public sealed record Rolling(PoolerRestart Plan, Task<PoolerRestart> Done, TaskCompletionSource Drop);
}
