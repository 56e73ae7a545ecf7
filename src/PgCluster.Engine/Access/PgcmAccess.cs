using System.Net;

namespace PgCluster.Engine.Access;

/// <summary>What a client of pgsql-cluster-manager may do, which has neither a certificate nor a token of its lock.</summary>
internal static class PgcmAccess
{
    /// <summary>Whether it may call from there.</summary>
    public static bool Admits(AgentConfig config, IPAddress? address) =>
        config.PgcmClients.Count == 0
        || (address is not null && config.PgcmClients.Any(client => HostPort.NetworkOf(client)?.Contains(address) == true));

    /// <summary>The cluster's lock, if it can be that client's: it writes no purpose into it, and we always do.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.LockLost"/>, <see cref="Reason.LockHeld"/>.</exception>
    public static StoreLockState OwnLock(StoreLockState? held) => held switch
    {
        null => throw new PgClusterException(Reason.LockLost, "the cluster lock is not held; acquire it first"),
        { Holder.Purpose: "" } => held,
        _ => throw new PgClusterException(
            Reason.LockHeld,
            $"another operation holds the cluster lock ({held.Holder.Purpose}); wait until it finishes, then acquire the lock"),
    };
}
