using System.Net;
using System.Net.Sockets;
using PgCluster.Handoff;

namespace Greeter;

public static class GreetingServer
{
    // Returns when a new process has taken over and the open connections are finished.
    public static async Task RunAsync(string directory, IPEndPoint address)
    {
        var options = new HandoffOptions { Directory = directory, Id = $"pid{Environment.ProcessId}" };
        var connections = new List<Task>();
        await using (var handoff = await ProcessHandoff.StartAsync(options))
        {
            // Inherits the listener from the running process, or creates it.
            using var listener = handoff.Descriptors.Listen("api", address);
            using var stop = new CancellationTokenSource();
            var accepting = AcceptAsync(listener, connections, stop.Token);
            try
            {
                await handoff.ReadyAsync();     // The old process stops accepting.
                await handoff.UpgradeComplete;  // Waits for the next process.
            }
            finally
            {
                await stop.CancelAsync();
                await accepting;
            }
        }

        await Task.WhenAll(connections).WaitAsync(TimeSpan.FromSeconds(30));
    }

    private static async Task AcceptAsync(Socket listener, List<Task> connections, CancellationToken stop)
    {
        try
        {
            while (true)
            {
                connections.Add(GreetAsync(await listener.AcceptAsync(stop)));
                connections.RemoveAll(connection => connection.IsCompleted);
            }
        }
        catch (OperationCanceledException)
        {
            // New connections now go to the successor.
        }
    }

    private static async Task GreetAsync(Socket client)
    {
        await using var writer = new StreamWriter(new NetworkStream(client, ownsSocket: true));
        await writer.WriteLineAsync($"Hello from process {Environment.ProcessId}");
    }
}
