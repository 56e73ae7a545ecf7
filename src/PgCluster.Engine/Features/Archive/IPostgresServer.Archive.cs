using PgCluster.Engine.Features.Archive;
using PgCluster.Engine.Operations;

namespace PgCluster.Engine.Ports;

internal partial interface IPostgresServer
{
    IWalArchive Archive { get; }
}
