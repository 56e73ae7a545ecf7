using PgCluster.Engine.Features.MajorUpgrade;
using PgCluster.Engine.Operations;

namespace PgCluster.Engine.Ports;

internal partial interface IPostgresServer
{
    IServerUpgrade Upgrade { get; }

    IVersionTrials VersionTrials { get; }
}
