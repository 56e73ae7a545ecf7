using PgCluster.Engine.Features.Daemons;

namespace PgCluster.Engine.Ports;

internal partial interface IClusterPeers
{
    /// <summary>The process that controls the daemons of a machine: an agent, or a proxy that listens for requests.</summary>
    /// <param name="keeper">host:port of that process.</param>
    IDaemonControl Daemons(string keeper);
}
