using PgCluster.Engine.Features.Archive;

namespace PgCluster.Engine.Ports;

internal partial interface IPostgresServer
{
    IWalArchive Archive { get; }
}
