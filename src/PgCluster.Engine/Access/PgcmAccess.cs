using System.Net;

namespace PgCluster.Engine.Access;

/// <summary>Access rules for clients of pgsql-cluster-manager, which send neither a certificate nor a lock token.</summary>
internal static class PgcmAccess
{
    /// <summary>Whether a client may call from this address.</summary>
    public static bool Admits(AgentConfig config, IPAddress? address) =>
        config.PgcmClients.Count == 0
        || (address is not null && config.PgcmClients.Any(client => HostPort.NetworkOf(client)?.Contains(address) == true));

    /// <summary>Returns the cluster lock if it can belong to such a client. Unlike PgCluster, that client records no purpose.</summary>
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
