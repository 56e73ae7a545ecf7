namespace PgCluster.Engine.Poolers;

/// <summary>The current pause state of a pooler's controller.</summary>
/// <param name="State">Active, Pausing or Paused. Only the controller's own pauses count.</param>
/// <param name="Lease">The pause; null when none.</param>
/// <param name="ResumeError">Why the pooler could not be resumed yet; null if there is no error.</param>
/// <param name="Last">The latest completed pause, which may be the current one; null if there was none.</param>
internal sealed record PauseStatus(PoolerState State, PauseLease? Lease, string? ResumeError, PoolerPause? Last = null);

/// <summary>The state that a controller hands off to its successor.</summary>
/// <param name="Lease">The current pause; null if there is none.</param>
/// <param name="Last">The latest completed pause, which may be the current one; null if there was none.</param>
/// <param name="Finished">The ids of finished pauses, which must be refused.</param>
internal sealed record KeptPause(PauseLease? Lease, PoolerPause? Last, IReadOnlyList<string> Finished);
