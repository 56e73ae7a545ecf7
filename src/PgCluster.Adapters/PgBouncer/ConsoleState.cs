using PgCluster.Engine.Rules;
using PgCluster.Engine.State;

namespace PgCluster.Adapters.PgBouncer;

/// <summary>What holds for a whole PgBouncer and stands in no list of its console.</summary>
internal static class ConsoleState
{
    /// <summary>What it says when it is asked to resume while it shuts down, or, before 1.25, when somebody logs in.</summary>
    public const string Ending = "shutting down";

    private const string Paused = "already";

    /// <summary>True from 1.19 on, which has SHOW STATE.</summary>
    public static bool IsTold(WireConnection console) => PoolerSetup.IsAtLeast(console.Version, 1, 19);

    /// <summary>True from 1.23 on, where SIGTERM waits until the last client has left.</summary>
    public static bool WaitsForClients(string version) => PoolerSetup.IsAtLeast(version, 1, 23);

    /// <summary>Whether everything is paused, by a PAUSE without a name.</summary>
    public static async Task<bool> IsPausedAsync(WireConnection console, CancellationToken cancellationToken)
    {
        if (IsTold(console))
        {
            var state = await console.QueryAsync("SHOW STATE", cancellationToken);
            state.ThrowIfError();
            return ConsoleRows.IsPaused(state);
        }

        // The console's own database is never paused, and the refusal says whether that was for want of something to do.
        var refused = await console.QueryAsync(ConsoleCommands.On("PAUSE", PoolerDatabase.ConsoleName), cancellationToken);
        return refused.Error?.Message.Contains(Paused, StringComparison.Ordinal) == true;
    }

    /// <summary>
    /// Whether it shuts down, and only waits for its last clients. No command shows it, but a RESUME where nothing is paused is refused
    /// with the cause, and changes nothing. Not asked before 1.23, where there is no such wait and RESUME would call a shutdown off. None
    /// of ours may be pausing meanwhile.
    /// </summary>
    public static async Task<bool> IsEndingAsync(WireConnection console, CancellationToken cancellationToken) =>
        WaitsForClients(console.Version)
        && !await IsPausedAsync(console, cancellationToken)
        && (await console.QueryAsync("RESUME", cancellationToken)).Error?.Message.Contains(Ending, StringComparison.Ordinal) == true;
}
