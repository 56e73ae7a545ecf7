namespace PgCluster.Engine.Cluster;

/// <summary>
/// Names of racks and zones. They compare without regard to case: treating <c>rack1</c> and <c>Rack1</c> as two domains would count
/// a commit as safe that one power failure can lose. <see cref="ClusterNode"/>, <see cref="RoleMember"/> and the node's configuration have
/// already trimmed the names.
/// </summary>
internal static class FailureDomain
{
    /// <summary>The comparer for every comparison of failure domains.</summary>
    public static StringComparer Comparer { get; } = StringComparer.OrdinalIgnoreCase;
}
