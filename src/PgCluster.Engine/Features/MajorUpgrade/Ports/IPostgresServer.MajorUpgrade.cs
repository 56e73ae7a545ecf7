using PgCluster.Engine.Features.MajorUpgrade;

namespace PgCluster.Engine.Ports;

internal partial interface IPostgresServer
{
    IServerUpgrade Upgrade { get; }

    IVersionTrials VersionTrials { get; }
}
