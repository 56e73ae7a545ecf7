using PgCluster.Playground.Pacemaker;

namespace PgCluster.Tests.Integration.Pacemaker;

/// <summary>
/// Holds the start of a standby at its beginning, where Pacemaker's controller asks the resource agent for its metadata. The controller
/// waits for 30 s at most.
/// </summary>
internal sealed class HeldStart(PacemakerCluster cluster, string node) : IAsyncDisposable
{
    private const string ResourceAgent = "/usr/lib/ocf/resource.d/heartbeat/pgsql";

    // Each host has its own /dev/shm, in which the controller's user can write.
    private const string Hold = "/dev/shm/start-hold";
    private const string Held = "/dev/shm/start-held";

    private const string Wait = $"""
        if [ "$1" = meta-data ] && [ -e {Hold} ]; then touch {Held}; while [ -e {Hold} ]; do sleep 0.1; done; fi
        """;

    private string? _controller;
    private bool _isMounted;

    /// <summary>Has Pacemaker stop the server and start it again. Returns when the start is held.</summary>
    public async Task RestartAndHoldAsync(CancellationToken cancellationToken)
    {
        _controller = await FindControllerAsync(cancellationToken);
        var copy = Path.Combine(cluster.Hosts.Paths.Own, "held-pgsql");
        await RunAsync($"sed '1a {Wait}' {ResourceAgent} >{copy}; chmod 755 {copy}", cancellationToken);
        await RunAsync($"mount --bind {copy} {ResourceAgent}", cancellationToken);
        _isMounted = true;

        await RunAsync($"crm_attribute --node {node} --name standby --update on", cancellationToken);
        await PacemakerCluster.WaitUntilAsync($"{node} is stopped", () => IsStoppedAsync(cancellationToken));

        await RunAsync($"touch {Hold}; crm_attribute --node {node} --name standby --delete", cancellationToken);
        await PacemakerCluster.WaitUntilAsync(
            $"the start of {node} is held", async () => await RunAsync($"ls {Held} 2>/dev/null || true", cancellationToken) != "");
    }

    public Task ReleaseAsync() => RunAsync($"rm -f {Hold} {Held}", CancellationToken.None);

    /// <summary>Pacemaker starts another controller when one exits.</summary>
    public async Task<bool> HasControllerExitedAsync(CancellationToken cancellationToken) =>
        await FindControllerAsync(cancellationToken) != _controller;

    public async ValueTask DisposeAsync()
    {
        await ReleaseAsync();
        if (_isMounted)
        {
            await RunAsync($"umount --lazy {ResourceAgent}", CancellationToken.None);
        }
    }

    private async Task<bool> IsStoppedAsync(CancellationToken cancellationToken)
    {
        var nodes = await cluster.Cluster.GetNodesAsync(cancellationToken);
        return nodes.Single(n => n.Name == node).State == NodeState.Stopped;
    }

    private Task<string> FindControllerAsync(CancellationToken cancellationToken) =>
        RunAsync("pidof pacemaker-controld", cancellationToken);

    private Task<string> RunAsync(string script, CancellationToken cancellationToken) =>
        PacemakerHosts.RunAsync(cluster.Hosts.Host(node), "sh", ["-ec", script], cancellationToken);
}
