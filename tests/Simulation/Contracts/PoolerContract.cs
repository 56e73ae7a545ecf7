namespace PgCluster.Tests.Simulation.Contracts;

/// <summary>A pooler in transaction mode in front of a primary.</summary>
internal interface IPoolerLab
{
    IPoolerConsole Console { get; }

    Task CommitAsync();

    /// <summary>Begins a transaction, and returns what ends it.</summary>
    Task<Func<Task>> BeginAsync();
}

internal sealed class PoolerContract(IPoolerLab lab, TimeProvider time, CancellationToken token) : Contract(time, token)
{
    public async Task RunAsync()
    {
        await lab.CommitAsync();
        var end = await lab.BeginAsync();
        using (var limit = Briefly())
        {
            await ExpectErrorAsync(Reason.PauseTimeout, lab.Console.PauseAsync(limit.Token));
        }

        Expect(false, await IsPausedAsync());
        var pause = lab.Console.PauseAsync(Token);
        await ExpectWaitingAsync(pause);
        await end();
        await pause;
        var queued = lab.CommitAsync();
        await ExpectWaitingAsync(queued);

        // Neither a second pause nor a reload ends the pause.
        await lab.Console.PauseAsync(Token);
        await lab.Console.ReloadAsync(Token);
        Expect(true, await IsPausedAsync());
        await lab.Console.EndPauseAsync(Token);
        await queued;
        Expect(false, await IsPausedAsync());
    }

    private async Task<bool> IsPausedAsync() => (await lab.Console.ShowDatabasesAsync(Token)).Any(database => database.Paused);
}
