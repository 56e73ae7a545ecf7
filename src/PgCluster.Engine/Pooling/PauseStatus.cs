namespace PgCluster.Engine.Pooling;

/// <summary>What a keeper holds at this moment.</summary>
/// <param name="State">Active, Pausing or Paused, as far as the keeper's own pauses go.</param>
/// <param name="Lease">The pause; null when none.</param>
/// <param name="ResumeError">Why the pause could not be ended yet; null when nothing is wrong.</param>
/// <param name="Last">The pause that clients were in last, the present one included; null when there was none.</param>
internal sealed record PauseStatus(PoolerState State, PauseLease? Lease, string? ResumeError, PoolerPause? Last = null);

/// <summary>What a keeper gives to the one that goes on with its pooler, in another process.</summary>
/// <param name="Lease">The pause that clients are in; null when they are served.</param>
/// <param name="Last">The pause that they were in last, the present one included; null when there was none.</param>
/// <param name="Finished">Ids of pauses that have ended for good, and are refused.</param>
internal sealed record KeptPause(PauseLease? Lease, PoolerPause? Last, IReadOnlyList<string> Finished);
