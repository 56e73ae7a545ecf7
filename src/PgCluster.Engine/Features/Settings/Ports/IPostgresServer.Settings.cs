using PgCluster.Engine.Features.Settings;

namespace PgCluster.Engine.Ports;

internal partial interface IPostgresServer
{
    IServerConfiguration Configuration { get; }
}
