using PgCluster.Playground;

namespace PgCluster.Cmdlets;

/// <summary>Names of the playgrounds on this machine, read from their directory.</summary>
public sealed class PlaygroundCompleter : NameCompleter
{
    /// <inheritdoc/>
    private protected override IEnumerable<string> Names(RunspaceSessions state, ClusterNames cluster)
    {
        try
        {
            return state.Playgrounds.Concat(
                new PlaygroundManager().ListAsync(CancellationToken.None).GetAwaiter().GetResult().Select(p => p.Name));
        }
        catch (Exception e) when (e is PgClusterException or IOException or UnauthorizedAccessException)
        {
            return state.Playgrounds;
        }
    }
}
