namespace PgCluster.Engine.Node;

/// <summary>
/// A fast shutdown whose timeout restarts whenever the checkpointer makes progress. Even a slow shutdown checkpoint is faster than crash
/// recovery.
/// </summary>
internal static class FastShutdown
{
    /// <summary>Falls back to an immediate shutdown if there is no progress, so that a hung standby cannot keep clients waiting.</summary>
    public static async Task OrImmediateAsync(NodeContext node, TimeSpan timeout)
    {
        if (!await TryAsync(node.Server, timeout, node.Time))
        {
            NodeLog.ShutdownTooSlow(node.Logger, timeout.TotalSeconds);
            await node.Server.Process.StopAsync(ShutdownMode.Immediate, CancellationToken.None);
        }
    }

    /// <summary>
    /// Returns false if the checkpointer writes nothing for <paramref name="timeout"/>. The server is then still shutting down.
    /// </summary>
    public static async Task<bool> TryAsync(IPostgresServer server, TimeSpan timeout, TimeProvider time)
    {
        using var stalled = new CancellationTokenSource(timeout, time);
        var progress = server.Process.ReadCheckpointProgress();
        var stop = server.Process.StopAsync(ShutdownMode.Fast, stalled.Token);
        while (!stop.IsCompleted)
        {
            await stop.EndsWithinAsync(timeout / 10, time);
            if (server.Process.ReadCheckpointProgress() is { } now && now != progress)
            {
                progress = now;
                stalled.CancelAfter(timeout);
            }
        }

        try
        {
            await stop;
            return true;
        }
        catch (OperationCanceledException)
        {
            return false;
        }
    }
}
