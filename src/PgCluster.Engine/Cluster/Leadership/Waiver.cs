namespace PgCluster.Engine.Cluster;

/// <summary>The proofs that an operator can waive in a forced failover, as they are named in etcd.</summary>
internal static class Waiver
{
    /// <summary>-Force: a leader whose watchdog was disarmed counts as stopped if no node reaches it.</summary>
    public const string UnprovenStop = "unproven_stop";

    /// <summary>-AllowDataLoss: the target need not have every acknowledged commit.</summary>
    public const string DataLoss = "data_loss";
}
