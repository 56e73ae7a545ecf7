using PgCluster.Engine.Features.Settings;

namespace PgCluster.Engine.Ports;

internal partial interface IClusterPeers
{
    /// <inheritdoc cref="Node"/>
    ISettingsAgent Settings(string name);
}
