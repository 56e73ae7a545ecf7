namespace PgCluster.Engine.Replication;

/// <summary>
/// Names of racks, zones and sites. People write them in files, commands and lists, on several machines: <c>rack1</c> and <c>Rack1</c> are
/// one place, and taking them for two would call a commit safe that one power cut loses. Blanks around a name are gone before it gets here:
/// <see cref="ClusterNode"/>, <see cref="RoleMember"/> and the node's configuration keep none.
/// </summary>
internal static class FailureDomain
{
    /// <summary>By this they are compared, everywhere.</summary>
    public static StringComparer Comparer { get; } = StringComparer.OrdinalIgnoreCase;
}
