using PgCluster.Engine.Features.Settings;
using PgCluster.Engine.Operations;

namespace PgCluster.Engine.Ports;

internal partial interface IClusterPeers
{
    /// <inheritdoc cref="Node"/>
    ISettingsAgent Settings(string name);
}
