using PgCluster.Agent.Services;
using PgCluster.Engine.Configuration;
using PgCluster.Protos.Pgcm;

namespace PgCluster.Agent.Hosting;

/// <summary>
/// pgsql-cluster-manager's service where its clients look for it (<c>nodes.pgcm</c>). They know no certificates, so that whoever reaches the address may pause and move: a listener of its own, with this
/// one service beside that of health, and only where it is asked for. Elsewhere it does nothing.
/// </summary>
internal sealed class PgcmListener(NodeConfig self, ClusterConfig config, DaemonHandoff handoff, TimeProvider time) : IAsyncDisposable
{
    private readonly DaemonServer? _server = self.Pgcm is { } address ? DaemonServer.CreatePlainText(address, config, handoff, time) : null;

    /// <summary>See <see cref="DaemonServer.StartAsync"/>.</summary>
    public async Task StartAsync(PgcmFailoverService service)
    {
        if (_server is { } server)
        {
            server.Serve(Failover.BindService(service));
            await server.StartAsync().ConfigureAwait(false);
        }
    }

    /// <summary>See <see cref="DaemonServer.Open"/>.</summary>
    public void Open() => _server?.Open();

    /// <summary>See <see cref="DaemonServer.UntilAtRestAsync"/>: a migration runs as long as its call.</summary>
    public Task UntilAtRestAsync(CancellationToken cancellationToken) => _server?.UntilAtRestAsync(cancellationToken) ?? Task.CompletedTask;

    /// <summary>See <see cref="DaemonServer.UntilUnusedAsync"/>.</summary>
    public Task UntilUnusedAsync(CancellationToken deadline) => _server?.UntilUnusedAsync(deadline) ?? Task.CompletedTask;

    /// <summary>See <see cref="DaemonServer.RunUntilAsync"/>.</summary>
    public Task RunAsync(CancellationToken stop, CancellationToken drain) => _server?.RunUntilAsync([], stop, drain) ?? Task.CompletedTask;

    public ValueTask DisposeAsync() => _server?.DisposeAsync() ?? ValueTask.CompletedTask;
}
