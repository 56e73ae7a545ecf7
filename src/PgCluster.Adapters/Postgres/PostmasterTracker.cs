using PgCluster.Adapters.Process;

namespace PgCluster.Adapters.Postgres;

/// <summary>Finds the postmaster of the data directory: a child of this process, or one that another process has started.</summary>
internal sealed class PostmasterTracker(ServerInstance server)
{
    private Child? _child;

    internal ProcessIdentity? Find() =>
        _child is { Identity.IsRunning: true } child
            ? child.Identity
            : DataDirectoryProcesses.FindPostmaster(server.Options.DataDirectory);

    /// <summary>Records a postmaster that this process has started.</summary>
    /// <param name="exit">Completes when the runtime has reaped it.</param>
    internal void Remember(ProcessIdentity child, Task exit) => _child = new Child(child, exit);

    internal void Forget() => _child = null;

    internal Task WaitForExitAsync(ProcessIdentity postmaster, CancellationToken cancellationToken) =>
        _child is { } child && child.Identity == postmaster
            ? child.Exit.WaitAsync(cancellationToken)
            : postmaster.WaitForExitAsync(server.Time, cancellationToken);

    internal Task WaitUntilReapedAsync(CancellationToken cancellationToken) =>
        _child?.Exit.WaitAsync(cancellationToken) ?? Task.CompletedTask;

    private sealed record Child(ProcessIdentity Identity, Task Exit);
}
