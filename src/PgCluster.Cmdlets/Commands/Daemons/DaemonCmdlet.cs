using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Finds daemons by name.</summary>
public abstract class DaemonCmdlet : ClusterCmdlet
{
    /// <summary>One error for each host that did not respond to the last <see cref="FindAsync"/>.</summary>
    private protected IReadOnlyList<PgClusterException> Unlisted { get; private set; } = [];

    /// <summary>
    /// The daemons that <paramref name="names"/> match. Writes an error for each missing name, and a warning for each host that does not
    /// respond. With <paramref name="running"/>, only running daemons match, and at least one must.
    /// </summary>
    private protected async Task<List<ClusterDaemon>> FindAsync(
        string[]? names, CmdletPipeline pipeline, CancellationToken cancellationToken, bool running = false)
    {
        (var all, Unlisted) = await Client.Daemons.ListAsync(cancellationToken);
        foreach (var error in Unlisted)
        {
            pipeline.Warning($"Could not list the daemons of one host: {error.Message}");
        }

        all = [.. all.Where(d => !running || d.State == DaemonState.Running)];
        var (found, missing) = NamePattern.Select(all, names ?? ["*"], d => d.Name, mustSelect: running);
        var kind = running ? "running daemon" : "daemon";
        var others = all.Count == 0 ? "no daemon responds" : $"available: {string.Join(", ", all.Select(d => d.Name).Distinct())}";
        foreach (var name in missing)
        {
            await pipeline.WriteErrorAsync(ErrorTable.ToRecord(new PgClusterException(
                PgCluster.Reason.InvalidArgument, $"cluster '{Session.Cluster}' has no {kind} '{name}' ({others})")
            {
                Target = name,
                Remedy = "run Get-PgDaemon to list the daemons"
            }));
        }

        return found;
    }
}
