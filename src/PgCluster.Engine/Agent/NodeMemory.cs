using PgCluster.Engine.State;

namespace PgCluster.Engine.Agent;

/// <summary>The state that an agent inherits after a change of the membership, or from its predecessor in an in-place upgrade.</summary>
/// <param name="Starting">True until the first complete round.</param>
/// <param name="StoppedByAgent">True if the agent stopped the server, for example because the node lost the lease.</param>
/// <param name="FoundRunning">True if the server was already running when the agent started; null before the first probe.</param>
/// <param name="Cluster">The cluster's identity, as last read; null if none is recorded.</param>
/// <param name="LeaderlessSince">
/// The timestamp since which there has been no leader; 0 while there is one. It uses the monotonic clock, which all processes of a machine
/// share.
/// </param>
/// <param name="StrandedSince">The timestamp since which this standby has not been streaming; 0 while it streams.</param>
internal sealed record NodeMemory(
    bool Starting, bool StoppedByAgent, bool? FoundRunning, ClusterIdentity? Cluster, long LeaderlessSince, long StrandedSince)
{
    /// <summary>See <see cref="NodeFailsafe.SeenTerm"/>. Without it, a reload during an outage of etcd would stop the primary.</summary>
    public string? SeenTerm { get; init; }
}
