namespace PgCluster.Engine.Store;

internal sealed partial record StoreKeys
{
    /// <summary>The node that is appointed to hold the virtual address.</summary>
    public const string VirtualAddress = "/virtual-address";
}
