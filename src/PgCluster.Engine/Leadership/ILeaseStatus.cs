namespace PgCluster.Engine.Leadership;

/// <summary>The leader lease, for code that must neither acquire nor release it.</summary>
internal interface ILeaseStatus
{
    /// <inheritdoc cref="LeaderLease.IsHeld"/>
    bool IsHeld { get; }

    /// <inheritdoc cref="LeaderLease.Term"/>
    string? Term { get; }

    /// <inheritdoc cref="LeaderLease.Timeline"/>
    int Timeline { get; }

    /// <inheritdoc cref="LeaderLease.Yields"/>
    bool Yields { get; }

    /// <inheritdoc cref="LeaderLease.Token"/>
    CancellationToken Token { get; }

    /// <inheritdoc cref="LeaderLease.Holding"/>
    StoreCondition? Holding { get; }
}
