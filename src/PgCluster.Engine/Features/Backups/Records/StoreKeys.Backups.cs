namespace PgCluster.Engine.Store;

internal sealed partial record StoreKeys
{
    /// <summary>Prefix of the records about backups.</summary>
    public const string Backup = "/backup/";

    public const string BackupStatus = Backup + "status";

    public const string BackupRequest = Backup + "request";

    public const string BackupTest = Backup + "test";

    public const string BackupHold = Backup + "hold";

    /// <summary>The name of the leader, under a lease, while it removes expired backups.</summary>
    public const string BackupExpiry = Backup + "expiry";

    /// <summary>The last restore of the cluster.</summary>
    public const string Restore = "/restore";
}
