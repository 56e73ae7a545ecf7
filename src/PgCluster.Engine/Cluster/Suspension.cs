using System.Globalization;
using System.Text.Json;

namespace PgCluster.Engine.Cluster;

/// <summary>
/// Suspends the automatic failover of a cluster and resumes it. What says so in the store is under a lease that nobody renews: it ends by
/// the store's own clock, also when everybody has forgotten it; see also <see cref="SuspensionEnd"/>.
/// </summary>
internal static class Suspension
{
    /// <summary>Longest suspension accepted.</summary>
    public static readonly TimeSpan Longest = TimeSpan.FromDays(7);

    /// <summary>The suspension that holds now; null when none does.</summary>
    public static async Task<ClusterSuspension?> ReadAsync(IClusterStore store, CancellationToken cancellationToken) =>
        FromJson((await store.GetAsync(StoreKeys.Suspended, cancellationToken))?.Value);

    /// <summary>Refuses to change or end what somebody else has asked for: they may be at work, and rely on it.</summary>
    /// <param name="standing">The suspension that holds; null when none does.</param>
    /// <param name="actor">user@host of who asks.</param>
    /// <param name="force">True to do it all the same.</param>
    /// <exception cref="PgClusterException"><see cref="Reason.LockHeld"/>.</exception>
    public static void RefuseOthers(ClusterSuspension? standing, string actor, bool force)
    {
        if (standing is not null && standing.Owner != actor && !force)
        {
            throw new PgClusterException(
                Reason.LockHeld,
                $"{standing.Owner} has put {standing.Cluster} in maintenance mode until {standing.Until.ToUniversalTime():u} "
                    + $"({standing.Why}); ask that user first, then override it with -Force or --force") { Target = standing.Cluster };
        }
    }

    /// <summary>Suspends, or changes how long and why.</summary>
    /// <param name="owner">user@host of who asks.</param>
    /// <param name="length">For how long.</param>
    /// <param name="force">Whether it may take the place of somebody else's.</param>
    /// <param name="time">The clock of what people are shown.</param>
    /// <exception cref="PgClusterException">
    /// <see cref="Reason.InvalidArgument"/>; <see cref="Reason.LockHeld"/>: somebody else has suspended the cluster.
    /// </exception>
    public static async Task<ClusterSuspension> BeginAsync(
        IClusterStore store, ClusterConfig config, string owner, string why, TimeSpan length, bool force, TimeProvider time,
        CancellationToken cancellationToken)
    {
        if (length < TimeSpan.FromSeconds(1) || length > Longest)
        {
            throw new PgClusterException(
                Reason.InvalidArgument,
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"the duration of maintenance mode must be from 1 s to {Longest.TotalDays} days, not {length.TotalSeconds:0.###} s"));
        }

        var now = time.GetUtcNow();
        var suspension = new ClusterSuspension { Cluster = config.Name, Owner = owner, Why = why, Since = now, Until = now + length };
        var lease = await store.GrantLeaseAsync(length, cancellationToken);
        try
        {
            StoreEntry? standing;
            do
            {
                standing = await store.GetAsync(StoreKeys.Suspended, cancellationToken);
                RefuseOthers(FromJson(standing?.Value), owner, force);
            }
            while (!(await store.CommitAsync(
                [StoreCondition.Unchanged(StoreKeys.Suspended, standing)],
                [new StoreOperation.Put(StoreKeys.Suspended, ToJson(suspension), lease)],
                cancellationToken)).Succeeded);
        }
        catch
        {
            await lease.DisposeAsync();
            throw;
        }

        await lease.AbandonAsync();
        await RecordAsync(store, config, OperationKinds.Suspend, owner, $"for {length:c}: {why}", time);
        return suspension;
    }

    /// <summary>Resumes; the suspension that ended by this, null when there was none.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.LockHeld"/>: it is somebody else's, and this is not forced.</exception>
    public static async Task<ClusterSuspension?> EndAsync(
        IClusterStore store, ClusterConfig config, string actor, bool force, TimeProvider time, CancellationToken cancellationToken)
    {
        while (await store.GetAsync(StoreKeys.Suspended, cancellationToken) is { } entry && FromJson(entry.Value) is { } suspension)
        {
            RefuseOthers(suspension, actor, force);
            var ended = await store.CommitAsync(
                [new StoreCondition.ModRevisionIs(StoreKeys.Suspended, entry.ModRevision)],
                [new StoreOperation.Delete(StoreKeys.Suspended)], cancellationToken);
            if (ended.Succeeded)
            {
                await RecordAsync(
                    store, config, OperationKinds.Resume, actor, $"ended the suspension by {suspension.Owner}: {suspension.Why}", time);
                return suspension;
            }
        }

        return null;
    }

    private static Task RecordAsync(IClusterStore store, ClusterConfig config, string kind, string actor, string why, TimeProvider time)
    {
        var now = time.GetUtcNow();
        var report = new OperationReport
        {
            Id = Guid.CreateVersion7(now).ToString("n"),
            Kind = kind,
            Cluster = config.Name,
            Outcome = OperationOutcome.Succeeded,
            Why = why,
            Actor = actor,
            StartedAt = now,
            Steps = [],
        };
        return OperationHistory.TryAddAsync(store, report, config.Failover.UndoTimeout, time);
    }

    private static string ToJson(ClusterSuspension suspension) =>
        JsonSerializer.Serialize(suspension, EngineJson.Default.ClusterSuspension);

    /// <summary>Reads what stands in the store; null when it is not that.</summary>
    internal static ClusterSuspension? FromJson(string? json) => EngineJson.Read(json, EngineJson.Default.ClusterSuspension);
}

/// <summary>
/// Ends what was asked for until a time. As a rule etcd does, by the lease it stands under. But etcd gives every lease its whole length
/// again when its own leader changes, and would go on for hours after the time that people are shown.
/// </summary>
internal static class SuspensionEnd
{
    /// <summary>How far the clocks of an agent and of whoever asked may be apart before an agent ends something too early.</summary>
    public static readonly TimeSpan ClockMargin = TimeSpan.FromMinutes(1);

    /// <summary>True when it is over by this clock, however far that may be off.</summary>
    /// <param name="until">Until when, by the clock of whoever asked; null when only a person ends it.</param>
    /// <param name="now">The moment, by an agent's clock.</param>
    public static bool IsOver(DateTimeOffset? until, DateTimeOffset now) => until + ClockMargin <= now;

    /// <summary>Deletes what is over, for every agent and client; true when it did.</summary>
    internal static async Task<bool> TryAsync(
        IClusterStore store, StoreEntry entry, DateTimeOffset? until, TimeProvider time, CancellationToken cancellationToken) =>
        IsOver(until, time.GetUtcNow())

        // As it was read: somebody may have asked for longer since.
        && (await store.CommitAsync(
            [new StoreCondition.ModRevisionIs(entry.Key, entry.ModRevision)], [new StoreOperation.Delete(entry.Key)],
            cancellationToken)).Succeeded;
}
