namespace PgCluster.Engine.Store;

internal sealed partial record StoreKeys
{
    /// <summary>The current or last major upgrade.</summary>
    public const string Upgrade = "/major-upgrade";
}
