using PgCluster.Engine.Poolers;

namespace PgCluster.Adapters.PgBouncer;

/// <summary>Queries process-wide states of PgBouncer that the console's tables do not show.</summary>
internal static class ConsoleState
{
    /// <summary>Part of the error that PgBouncer returns during shutdown for RESUME and, before 1.25, for a login.</summary>
    public const string Ending = "shutting down";

    private const string Paused = "already";

    /// <summary>True for PgBouncer 1.19 and later, which have SHOW STATE.</summary>
    public static bool HasShowState(WireConnection console) => PoolerSetup.IsAtLeast(console.Version, 1, 19);

    /// <summary>True for PgBouncer 1.23 and later, where SIGTERM waits for the last client to disconnect.</summary>
    public static bool WaitsForClients(string version) => PoolerSetup.IsAtLeast(version, 1, 23);

    /// <summary>Returns whether a global pause (PAUSE without a database) is in effect.</summary>
    public static async Task<bool> IsPausedAsync(WireConnection console, CancellationToken cancellationToken)
    {
        if (HasShowState(console))
        {
            var state = await console.QueryAsync("SHOW STATE", cancellationToken);
            state.ThrowIfError();
            return ConsoleRows.IsPaused(state);
        }

        // Pausing the console's own database always fails, and the error text reveals whether a global pause is already in effect.
        var refused = await console.QueryAsync(ConsoleCommands.On("PAUSE", PoolerDatabase.ConsoleName), cancellationToken);
        return refused.Error?.Message.Contains(Paused, StringComparison.Ordinal) == true;
    }

    /// <summary>
    /// Returns whether PgBouncer is shutting down and waiting for its last clients. No command shows this state, but RESUME with nothing
    /// paused changes nothing and fails with an error that names it. Versions before 1.23 are not asked: they have no such wait, and RESUME
    /// would cancel their shutdown. The caller must ensure that it is not pausing at the same time.
    /// </summary>
    public static async Task<bool> IsShuttingDownAsync(WireConnection console, CancellationToken cancellationToken) =>
        WaitsForClients(console.Version)
        && !await IsPausedAsync(console, cancellationToken)
        && (await console.QueryAsync("RESUME", cancellationToken)).Error?.Message.Contains(Ending, StringComparison.Ordinal) == true;
}
