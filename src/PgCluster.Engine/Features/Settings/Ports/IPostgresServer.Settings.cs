using PgCluster.Engine.Features.Settings;
using PgCluster.Engine.Operations;

namespace PgCluster.Engine.Ports;

internal partial interface IPostgresServer
{
    IServerConfiguration Configuration { get; }
}
