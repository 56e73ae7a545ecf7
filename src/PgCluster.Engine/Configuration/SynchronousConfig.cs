namespace PgCluster.Engine.Configuration;

/// <summary>The synchronous policy that the leader maintains.</summary>
internal sealed record SynchronousConfig
{
    /// <summary>What commits wait for, and what gives way.</summary>
    public SynchronousMode Mode { get; init; } = SynchronousMode.Manual;

    /// <summary>How many standbys a commit waits for.</summary>
    public int Standbys { get; init; } = 1;

    /// <summary>Which standbys are named.</summary>
    public SynchronousMethod Method { get; init; } = SynchronousMethod.Any;

    /// <summary>WAL in bytes that a standby may lack when commits begin to wait for it.</summary>
    public long MaxLag { get; init; } = 16 * 1024 * 1024;
}

/// <summary>Which standbys are named.</summary>
internal enum SynchronousMethod
{
    /// <summary>Every one that may be; whichever are the quickest acknowledge a commit.</summary>
    Any = 0,

    /// <summary>Only as many as a commit waits for, the preferred ones; another takes the place of one that is lost.</summary>
    First,
}
