using PgCluster.Engine.Cluster;
using PgCluster.Engine.Managers.Pacemaker;
using PgCluster.Engine.Operations;
using PgCluster.Tests.Unit.Support;

namespace PgCluster.Tests.Unit.Pacemaker;

/// <summary>The healthy cluster of <see cref="SampleView"/> under Pacemaker. pg01 is the primary, and pg03 is synchronous.</summary>
internal static class SamplePacemaker
{
    public static ClusterView Sound() =>
        (SampleView.Sound() with { Manager = Scopes.Manager(ClusterManager.Pacemaker), Leader = null }).Seen(p => p);

    /// <summary>Changes the Pacemaker report of every agent.</summary>
    public static ClusterView Seen(this ClusterView view, Func<PacemakerReport, PacemakerReport> change) => view with
    {
        Nodes = [.. view.Nodes.Select(n => n with { Manager = change(n.Pacemaker ?? Report()) })],
    };

    private static PacemakerReport Report() => new()
    {
        HasQuorum = true,
        Fences = true,
        Resource = "Postgresql",
        Group = "msPostgresql",
        Primary = "pg01",
        Synchronous = "pg03",
        Members =
        [
            new("pg01", true, false, NodeRole.Primary, SyncState.None, new Dictionary<string, int>(), "PRI, LATEST"),
            new(
                "pg02", true, false, NodeRole.Standby, SyncState.Potential, new Dictionary<string, int>(),
                "HS:potential, STREAMING|POTENTIAL"),
            new("pg03", true, false, NodeRole.Standby, SyncState.Sync, new Dictionary<string, int>(), "HS:sync, STREAMING|SYNC"),
        ],
    };
}
