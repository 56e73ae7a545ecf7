using PgCluster.Engine.Features.Sites;

namespace PgCluster.Engine.Cluster;

internal sealed partial record NodeReport
{
    /// <summary>Null from an agent that does not know sites.</summary>
    public SiteStatus? Site { get; init; }
}
