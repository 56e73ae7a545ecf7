namespace PgCluster.Engine.Node;

internal static partial class JobKinds
{
    /// <summary>Puts a restored copy in the place of the data directory.</summary>
    public const string Restore = "restore";
}
