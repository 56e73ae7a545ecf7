namespace PgCluster.Engine.State;

/// <summary>Where a recovery stops. Exactly one of <see cref="Lsn"/>, <see cref="Time"/> and <see cref="Name"/> is set.</summary>
/// <param name="Timeline">The timeline whose history the recovery follows.</param>
internal sealed record RecoveryTarget(int Timeline)
{
    public Lsn? Lsn { get; init; }

    public DateTimeOffset? Time { get; init; }

    /// <summary>The name of a restore point.</summary>
    public string? Name { get; init; }

    /// <summary>recovery_target_inclusive.</summary>
    public bool Inclusive { get; init; }
}
