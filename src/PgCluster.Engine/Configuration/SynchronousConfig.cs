namespace PgCluster.Engine.Configuration;

/// <summary>The synchronous policy that the leader maintains.</summary>
internal sealed record SynchronousConfig
{
    /// <summary>The trade-off between durability and availability.</summary>
    public SynchronousMode Mode { get; init; } = SynchronousMode.Manual;

    /// <summary>How many standbys a commit waits for.</summary>
    public int Standbys { get; init; } = 1;

    /// <summary>Which standbys are listed in synchronous_standby_names.</summary>
    public SynchronousMethod Method { get; init; } = SynchronousMethod.Any;

    /// <summary>WAL in bytes that a standby may lack when commits begin to wait for it.</summary>
    public long MaxLag { get; init; } = 16 * 1024 * 1024;
}

/// <summary>Which standbys are listed in synchronous_standby_names.</summary>
internal enum SynchronousMethod
{
    /// <summary>Every eligible standby. The fastest ones acknowledge a commit.</summary>
    Any = 0,

    /// <summary>Only as many as a commit waits for, in order of preference. A lost one is replaced.</summary>
    First,
}
