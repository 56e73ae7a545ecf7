namespace PgCluster.Engine.Leadership;

/// <summary>
/// Staggers elections after the leader is lost. A synchronous standby usually wins, so it starts first. A simultaneous election by another
/// node would ask every node for a second vote while clients wait. The other nodes start a moment later, if there is still no leader.
/// </summary>
internal static class ElectionDelay
{
    /// <summary>The delay for nodes that were not synchronous standbys.</summary>
    public static readonly TimeSpan Courtesy = TimeSpan.FromMilliseconds(250);

    /// <summary>How long a node waits before it starts an election.</summary>
    /// <param name="lost">The lost leader's last report of its server; null when this node has not seen one.</param>
    public static TimeSpan WaitOf(string self, PostgresStatus? lost)
    {
        var synchronous = lost?.Standbys.Where(s => s.SyncState == SyncState.Sync).Select(s => s.Name).ToArray() ?? [];
        return synchronous.Length == 0 || synchronous.Contains(self, StringComparer.Ordinal) ? TimeSpan.Zero : Courtesy;
    }
}
