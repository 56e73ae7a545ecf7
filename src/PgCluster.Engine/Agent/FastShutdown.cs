using PgCluster.Engine.Ports;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Agent;

/// <summary>
/// A fast shutdown whose timeout counts from its last progress. A slow shutdown checkpoint still ends sooner than crash recovery.
/// </summary>
internal static class FastShutdown
{
    /// <summary>A standby that hangs must not keep clients waiting: a shutdown without progress becomes an immediate one.</summary>
    public static async Task OrImmediateAsync(NodeContext node, TimeSpan patience)
    {
        if (!await TryAsync(node.Server, patience, node.Time))
        {
            NodeLog.ShutdownTooSlow(node.Logger, patience.TotalSeconds);
            await node.Server.Process.StopAsync(ShutdownMode.Immediate, CancellationToken.None);
        }
    }

    /// <summary>
    /// False, with the server still shutting down, when the checkpointer has written nothing for <paramref name="patience"/>.
    /// </summary>
    public static async Task<bool> TryAsync(IPostgresServer server, TimeSpan patience, TimeProvider time)
    {
        using var stalled = new CancellationTokenSource(patience, time);
        var progress = server.Process.ReadCheckpointProgress();
        var stop = server.Process.StopAsync(ShutdownMode.Fast, stalled.Token);
        while (!stop.IsCompleted)
        {
            await Task.WhenAny(stop, Task.Delay(patience / 10, time));
            if (server.Process.ReadCheckpointProgress() is { } now && now != progress)
            {
                progress = now;
                stalled.CancelAfter(patience);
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
