using Microsoft.Extensions.Logging;

namespace PgCluster.Engine.Leadership;

/// <summary>
/// This node's leader lease: acquires it, renews it, and reports in time when it cannot be renewed. Code that runs the server as a primary
/// must do so under <see cref="Token"/>.
/// </summary>
/// <remarks>
/// Invariants, while automatic failover is on:
/// <list type="bullet">
/// <item>The watchdog is armed before the leader key can exist, and stays armed until the server is stopped or etcd records that it is
/// not.</item>
/// <item>Every deadline counts from when a request was sent, never from its response. For example, a heartbeat is sent at 0 s, and its
/// response arrives at 3 s. etcd may have applied it at 0 s, so a lease of 10 s proves nothing after 10 s.</item>
/// <item>A lease whose key may exist is revoked only after the server has stopped. Otherwise it is left to expire.</item>
/// </list>
/// </remarks>
internal sealed partial class LeaderLease(
    string node, LeaderTiming timing, IClusterStore store, ISoftwareWatchdog guard, TimeProvider time, ILogger logger)
    : IAsyncDisposable, ILeaseStatus
{
    // The limit of heartbeats in flight. A heartbeat that etcd has not acknowledged must not delay the next one.
    private const int MaxHeartbeatsInFlight = 4;

    private readonly string _node = node;
    private HeldLease? _hold;

    /// <summary>True while this node holds the lease and can rely on it.</summary>
    /// <remarks>
    /// This reads the clock instead of waiting for the renewal loop, so a process that was frozen cannot act on an expired lease.
    /// </remarks>
    public bool IsHeld => _hold is { Token.IsCancellationRequested: false } hold && IsUnexpired(hold);

    /// <summary>Cancelled as soon as this node must stop acting as the leader. Already cancelled if it is not the leader.</summary>
    public CancellationToken Token => _hold is { } hold && IsUnexpired(hold) ? hold.Token : new CancellationToken(canceled: true);

    /// <summary>True if the etcd lease is lost, so that only the promises of leader.failsafe keep this node the leader.</summary>
    public bool DependsOnPromises => _hold?.Lease.Lost.IsCancellationRequested == true;

    /// <summary>True while etcd rejects the heartbeats for lack of space. No other node could acquire the lease then.</summary>
    public bool IsStoreFull => _hold?.IsStoreFull == true;

    /// <summary>True while the lease is offered to an operation's target, or to this node's next agent process.</summary>
    public bool Yields => _hold?.Yields == true;

    /// <summary>True if the server was stopped for an operation, and another node has since become the leader.</summary>
    public bool HasYielded => _hold is { Yields: true, IsReplaced: true };

    /// <summary>The current term; null if this node is not the leader.</summary>
    public string? Term => _hold?.Record.Term;

    /// <summary>The timeline recorded for this term; 0 if this node is not the leader.</summary>
    public int Timeline => _hold?.Record.Timeline ?? 0;

    /// <summary>The condition for a transaction that only the leader may commit; null if this node is not the leader.</summary>
    public StoreCondition? Holding => _hold is { } hold ? new StoreCondition.ModRevisionIs(StoreKeys.Leader, hold.WrittenAt) : null;

    /// <summary>
    /// False while automatic failover is off. A leader that cannot renew its lease then keeps running, and its watchdog is disarmed. A
    /// change takes effect with the next <see cref="TakeAsync"/> or <see cref="RecordAsync"/>, which record it in etcd for the other nodes.
    /// </summary>
    public bool Enforced { get; set; } = true;

    /// <summary>
    /// Called at most once per term, with the term and the cause, when the lease was not renewed in time or the watchdog cannot be started.
    /// The server must stop within <see cref="LeaderTiming.CleanStopTimeout"/>.
    /// </summary>
    public Action<string, string>? OnLost { get; set; }

    /// <summary>
    /// The failsafe callback; null for none. It is called repeatedly after a third of the lease without a renewal. It returns true
    /// if every other node promises not to elect a leader for one lease length, which counts as a renewal from the time of the call. Its
    /// bool argument is true if etcd responds but is full.
    /// </summary>
    public Func<LeaderRecord, bool, CancellationToken, Task<bool>>? RequestConfirmation { get; set; }

    /// <summary>Requests the etcd lease for a <see cref="TakeAsync"/> that may follow.</summary>
    public EarlyLease RequestEarly(CancellationToken cancellationToken) => new(store.GrantLeaseAsync(timing.TimeToLive, cancellationToken));

    /// <summary>
    /// Acquires the leader lease in one transaction. Returns false, with etcd unchanged, if the facts of the admission have changed.
    /// </summary>
    /// <param name="begins">The record of the new term. Its term id is assigned here.</param>
    /// <param name="operations">Additional writes of the transaction.</param>
    /// <param name="cancellationToken">
    /// Cancels the attempt. If the key has already been written, it remains until its lease expires.
    /// </param>
    /// <param name="early">The result of <see cref="RequestEarly"/>; null to request a lease now.</param>
    public async Task<bool> TakeAsync(
        LeaseAdmission admission, LastLeader begins, IReadOnlyList<StoreOperation> operations, EarlyLease? early,
        CancellationToken cancellationToken)
    {
        Assertion.Holds(admission.Request.Node == _node && begins.Node == _node);
        var conditions = admission.GetConditions();
        if (Interlocked.Exchange(ref _hold, null) is { } before)
        {
            await before.EndAsync();
            await before.Lease.AbandonAsync();
        }

        await guard.EnsureAsync(cancellationToken);
        var lease = early is null ? null : await early.ClaimAsync();
        lease ??= await store.GrantLeaseAsync(timing.TimeToLive, cancellationToken);
        var term = Guid.CreateVersion7(time.GetUtcNow()).ToString("n");
        var hold = new HeldLease(lease, new LeaderRecord(_node, begins.Timeline, term), begins, unguarded: !Enforced);

        // Arm the watchdog before writing the key, because the server may accept writes as soon as the key exists. Do not extend an
        // existing deadline yet: it belongs to an earlier term, in which the server may still be running, and nothing else would stop that
        // server in time if the key is not written.
        var hadDeadline = guard.UntilDeadline is not null;
        if (hold.IsGuarded && !hadDeadline)
        {
            guard.Arm(timing.KillAfter - time.GetElapsedTime(lease.RenewedAt));
        }

        try
        {
            var commit = await store.CommitAsync(conditions, [.. RecordsOf(hold, lease), .. operations], cancellationToken);
            if (commit.Succeeded)
            {
                // The standby lease of an earlier term can no longer be revoked.
                guard.FreezeAfter(null);
                if (hold.IsGuarded)
                {
                    guard.Arm(timing.KillAfter - time.GetElapsedTime(lease.RenewedAt));
                }
                else
                {
                    guard.Disarm();
                }

                hold.WrittenAt = commit.Revision;
                hold.RenewalLoop = Task.Run(() => RenewAsync(hold), CancellationToken.None);
                _hold = hold;
                LogTaken(_node, begins.Timeline, commit.Revision);
                return true;
            }
        }
        catch
        {
            // The key may have been written, and the server may be running as a primary. Revoking the lease would let another node be
            // elected immediately. Let it expire instead, which happens after the watchdog's deadline.
            await lease.AbandonAsync();
            throw;
        }

        await lease.DisposeAsync();
        if (!hadDeadline)
        {
            guard.Disarm();
        }

        return false;
    }

    /// <summary>Continues the term of a previous agent process. It depends on promises until the lease is acquired again.</summary>
    /// <param name="confirmedAt">When the request was sent for which every other node has given its promise.</param>
    public void Continue(LeaderRecord term, long confirmedAt)
    {
        var expired = new ExpiredLease(confirmedAt - (long)(timing.TimeToLive.TotalSeconds * time.TimestampFrequency));
        var hold = new HeldLease(expired, term, new LastLeader(_node, term.Timeline, term.Term), unguarded: false)
        {
            ConfirmedAt = confirmedAt,
            // No key has this revision, so every write that requires the leader key fails.
            WrittenAt = -1,
        };
        guard.Arm(timing.KillAfter - time.GetElapsedTime(confirmedAt));
        hold.RenewalLoop = Task.Run(() => RenewAsync(hold), CancellationToken.None);
        _hold = hold;
    }

    /// <summary>True if the promises of leader.failsafe have kept this term alive, and etcd has no record of its end.</summary>
    /// <remarks>
    /// ProvenAt equals ConfirmedAt while the latest proof is a promise. A term from <see cref="Continue"/> has an ExpiredLease, and is not
    /// reattached.
    /// </remarks>
    public bool CanReattach(LastLeader? recorded) =>
        IsHeld && _hold is { IsReplaced: false, Lease: not ExpiredLease } hold && hold.ProvenAt == hold.ConfirmedAt
        && recorded is { Left: null } && recorded.Term == hold.Record.Term;

    /// <summary>
    /// Writes the leader key of the current term with a new etcd lease. The term and its promises continue whatever the outcome is,
    /// because etcd may fail again.
    /// </summary>
    /// <inheritdoc cref="TakeAsync" path="/param"/>
    public async Task<bool> ReattachAsync(LeaseAdmission admission, CancellationToken cancellationToken)
    {
        if (_hold is not { } hold)
        {
            return false;
        }

        // The lease that is abandoned at the end: the new one if the write fails, and the old one if it succeeds.
        var unused = await store.GrantLeaseAsync(timing.TimeToLive, cancellationToken);
        try
        {
            var sentAt = time.GetTimestamp();
            var commit = await store.CommitAsync(admission.GetConditions(), RecordsOf(hold, unused), cancellationToken);
            lock (hold.Arming)
            {
                if (!commit.Succeeded || !IsUnexpired(hold) || hold.Token.IsCancellationRequested)
                {
                    return false;
                }

                hold.WrittenAt = commit.Revision;
                (hold.Lease, unused) = (unused, hold.Lease);
            }

            hold.HeartbeatWritten(sentAt);
            LogTaken(_node, hold.Record.Timeline, commit.Revision);
            return true;
        }
        finally
        {
            await unused.AbandonAsync();
        }
    }

    /// <summary>
    /// Records in etcd that the server was stopped for an operation, whose target may now acquire the lease; null withdraws that. Returns
    /// false if this node is no longer the leader. Like <see cref="RecordAsync"/>, it must not be called concurrently.
    /// </summary>
    public async Task<bool> YieldAsync(string? operationId, Lsn? checkpoint, CancellationToken cancellationToken)
    {
        if (_hold is not { } hold)
        {
            return false;
        }

        // Set this first: once the target acquires the lease, the heartbeats of this term are rejected.
        hold.Yields |= operationId is not null;
        var record = hold.Record with { YieldsTo = operationId, Checkpoint = checkpoint };
        var commit = await store.CommitAsync(
            [new StoreCondition.ModRevisionIs(StoreKeys.Leader, hold.WrittenAt)],
            [record.Put(hold.Lease)],
            cancellationToken);
        if (commit.Succeeded)
        {
            hold.Record = record;
            hold.WrittenAt = commit.Revision;
        }

        hold.Yields = hold.Record.YieldsTo is not null;
        return commit.Succeeded;
    }

    /// <summary>
    /// Writes this leader's progress and <paramref name="operations"/> in one transaction. Returns false if the leader has been replaced.
    /// </summary>
    public async Task<bool> RecordAsync(
        Func<LastLeader, LastLeader> progress, IReadOnlyList<StoreOperation> operations, CancellationToken cancellationToken)
    {
        if (_hold is not { } hold)
        {
            return false;
        }

        if (Enforced && !hold.IsGuarded)
        {
            guard.Arm(timing.KillAfter - time.GetElapsedTime(hold.Lease.RenewedAt));
        }

        hold.Progress = progress(hold.Progress) with { Unguarded = !Enforced };
        var commit = await store.CommitAsync(
            [new StoreCondition.ModRevisionIs(StoreKeys.Leader, hold.WrittenAt)],
            [hold.Progress.Put(), .. operations],
            cancellationToken);

        // Disarm only after etcd has recorded that the expiry of the lease no longer proves that the server is down. The lock keeps the
        // renewal loop from arming the watchdog again.
        lock (hold.Arming)
        {
            // After a successful write, the term is guarded as etcd now records it. After a failed one, it stays guarded if it was, or
            // if the watchdog was armed above.
            var wasGuarded = hold.IsGuarded;
            hold.IsGuarded = commit.Succeeded ? !hold.Progress.Unguarded : wasGuarded || Enforced;

            // After a handoff, the previous agent process may have armed the watchdog once more.
            if (!hold.IsGuarded && (wasGuarded || (commit.Succeeded && guard.IsArmed)))
            {
                guard.Disarm();
            }
        }

        return commit.Succeeded;
    }

    /// <summary>
    /// Waits until a watchdog deadline that a previous agent left is over. The wait is limited, because a dead watchdog never clears it.
    /// </summary>
    public async Task WaitForInheritedDeadlineAsync(CancellationToken cancellationToken)
    {
        var began = time.GetTimestamp();
        while (_hold is null && guard.IsArmed && time.GetElapsedTime(began) < timing.TimeToLive)
        {
            await Task.Delay(TimeSpan.FromMilliseconds(100), time, cancellationToken);
        }
    }

    /// <summary>
    /// Releases the lease immediately, so that another node can be elected. The server must no longer be running as a primary. If another
    /// node already holds the lease, only the local state is cleared.
    /// </summary>
    /// <param name="why">The cause, which is recorded in etcd.</param>
    /// <param name="cancellationToken">Cancels the etcd request. The lease is still revoked or left to expire.</param>
    public async Task ReleaseAsync(string why, CancellationToken cancellationToken)
    {
        if (Interlocked.Exchange(ref _hold, null) is { } hold)
        {
            await hold.EndAsync();
            try
            {
                // One transaction, so that a reader who sees the key deleted also finds the cause.
                await store.CommitAsync(
                    [new StoreCondition.ModRevisionIs(StoreKeys.Leader, hold.WrittenAt)],
                    [
                        new StoreOperation.Delete(StoreKeys.Leader),
                        (hold.Progress with { Left = why }).Put()
                    ],
                    cancellationToken);
                LogReleased(_node, why);
            }
            finally
            {
                await hold.Lease.DisposeAsync();
            }
        }

        guard.Disarm();
        guard.FreezeAfter(null);
    }

    /// <summary>
    /// Prepares for a handoff to this node's next agent process, which acquires the lease when it starts. From now on, heartbeats of
    /// another term do not mean that the lease is lost. <see cref="RenewUntilReplacedAsync"/> waits for them.
    /// </summary>
    public void ExpectSuccessor()
    {
        if (_hold is { } hold)
        {
            hold.HasSuccessor = true;
            hold.Yields = true;
        }
    }

    /// <summary>
    /// True if this node is not the leader, or etcd still accepts its heartbeats. Without etcd a successor could not acquire the lease.
    /// </summary>
    public bool CanHandOff => _hold is not { IsReplaced: false } hold || time.GetElapsedTime(hold.HeartbeatAt) < timing.TimeToLive / 2;

    /// <summary>
    /// Keeps renewing until another term sends heartbeats. Assumes that the successor has failed after one lease length during which etcd
    /// was available.
    /// </summary>
    public async Task RenewUntilReplacedAsync()
    {
        var began = time.GetTimestamp();
        while (_hold is { IsReplaced: false, Token.IsCancellationRequested: false } && time.GetElapsedTime(began) < timing.TimeToLive)
        {
            if (!CanHandOff)
            {
                began = time.GetTimestamp();
            }

            await Task.Delay(timing.HeartbeatInterval / 10, time);
        }
    }

    /// <summary>
    /// Stops renewing, and leaves the key and the watchdog as they are. Either this node's next agent acquires the lease, or the watchdog
    /// kills the server in time.
    /// </summary>
    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _hold, null) is { } hold)
        {
            await hold.EndAsync();
            await hold.Lease.AbandonAsync();
        }
    }

    private bool IsUnexpired(HeldLease hold) => time.GetElapsedTime(hold.ProvenAt) < LimitOf(hold);

    private StoreOperation[] RecordsOf(HeldLease hold, IStoreLease lease) =>
    [
        hold.Record.Put(lease),
        hold.Progress.Put(),
        new StoreOperation.Put(StoreKeys.LeaderHeartbeat, HeartbeatOf(hold)),
    ];

    private string HeartbeatOf(HeldLease hold) => new LeaderHeartbeat(hold.Record.Term, timing.TimeToLive.TotalSeconds).ToJson();

    private TimeSpan LimitOf(HeldLease hold) => hold.IsGuarded ? timing.StopAfter : timing.TimeToLive;

    /// <summary>The renewal loop: sends heartbeats, extends the watchdog's deadline, and reports in time when the lease is lost.</summary>
    private async Task RenewAsync(HeldLease hold)
    {
        // The value of ProvenAt for which the watchdog was last armed.
        var armedFor = 0L;
        var startingWatchdog = Task.CompletedTask;
        try
        {
            var askingForPromises = Task.CompletedTask;
            var heartbeats = new List<Task>();
            var heartbeatAt = hold.HeartbeatAt;
            while (true)
            {
                var provenAt = hold.ProvenAt;
                var age = time.GetElapsedTime(provenAt);
                var left = LimitOf(hold) - age;
                var isLost = hold.Lease.Lost.IsCancellationRequested;
                if (!hold.IsGuarded && startingWatchdog.IsFaulted)
                {
                    // Discard an error that occurred while automatic failover was off. It would be outdated when failover is enabled again.
                    startingWatchdog = Task.CompletedTask;
                }

                // The term ends if the watchdog cannot be started, or the latest proof is too old. Its end in etcd counts only if that
                // proof is from etcd. A later failsafe promise outlasts the etcd lease.
                var obstacle = hold.IsGuarded ? startingWatchdog.Exception?.InnerException : null;
                var hasEndedInStore = isLost || (hold.IsReplaced && !hold.Yields);
                var reliesOnStore = provenAt > hold.ConfirmedAt;
                var hasExpired = left <= TimeSpan.Zero;
                if ((hasEndedInStore && reliesOnStore) || hasExpired || obstacle is not null)
                {
                    await ReportLossAsync(hold, age, hasExpired, obstacle);
                    return;
                }

                // The first promises are requested after a third of the lease. Once the lease depends on them, they are requested as often
                // as heartbeats are sent, because they carry the leader's position.
                var reliesOnPromises = provenAt == hold.ConfirmedAt;
                var askAfter = reliesOnPromises ? timing.HeartbeatInterval : timing.TimeToLive / 3;
                if (RequestConfirmation is not null && hold.IsGuarded && askingForPromises.IsCompleted && age > askAfter)
                {
                    askingForPromises = AskForPromisesAsync(hold, left);
                }

                heartbeats.RemoveAll(b => b.IsCompleted);
                if (!hold.IsReplaced && heartbeats.Count < MaxHeartbeatsInFlight
                    && time.GetElapsedTime(heartbeatAt) >= timing.HeartbeatInterval)
                {
                    heartbeatAt = time.GetTimestamp();
                    heartbeats.Add(SendHeartbeatAsync(hold, heartbeatAt));
                }

                var isRenewed = provenAt != armedFor;
                lock (hold.Arming)
                {
                    // Arm it even without a renewal: after a handoff, the previous process may have set a deadline for another lease
                    // length. For the same reason, a process that has a successor arms it only after a renewal.
                    if (hold.IsGuarded && (isRenewed || !hold.HasSuccessor))
                    {
                        armedFor = provenAt;
                        guard.Arm(timing.KillAfter - time.GetElapsedTime(provenAt));
                    }
                }

                if (isRenewed && hold.IsGuarded && startingWatchdog.IsCompleted)
                {
                    // Not awaited: starting the watchdog may take longer than the lease lasts without a heartbeat.
                    startingWatchdog = guard.EnsureAsync(hold.Token);
                }

                // Check four times per heartbeat. The loss of the etcd lease ends the wait early, unless it is already known.
                var next = timing.TimeToLive / 24;
                using var either = CancellationTokenSource.CreateLinkedTokenSource(hold.Token, isLost ? hold.Token : hold.Lease.Lost);
                await Task.Delay(next < left ? next : left, time, either.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                hold.Token.ThrowIfCancellationRequested();
            }
        }
        catch (OperationCanceledException) when (hold.Token.IsCancellationRequested)
        {
            // This node released the lease.
        }
        finally
        {
            // The caller may dispose the watchdog client as soon as this loop ends.
            await startingWatchdog.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <param name="obstacle">Why the watchdog could not be started; null if the lease was not renewed.</param>
    private async Task ReportLossAsync(HeldLease hold, TimeSpan age, bool hasExpired, Exception? obstacle)
    {
        if (obstacle is null)
        {
            LogLost(_node, age.TotalSeconds);
        }
        else
        {
            LogUnguarded(_node, obstacle.Message);
        }

        await hold.CancelAsync();

        // This node's next agent process may hold the lease without this one knowing it, so the server is not stopped here. If that process
        // does not hold the lease, the watchdog kills the server.
        var mayBeHandedOff = hold.HasSuccessor && hasExpired;
        if (hold.IsGuarded && !mayBeHandedOff)
        {
            var why = obstacle is null
                ? "the leader lease could not be renewed"
                : $"the software watchdog is not running: {obstacle.Message}";
            OnLost?.Invoke(hold.Record.Term, why);
        }
    }

    private async Task SendHeartbeatAsync(HeldLease hold, long sentAt)
    {
        try
        {
            var commit = await store.CommitAsync(
                [new StoreCondition.ValueIs(StoreKeys.LeaderHeartbeat, HeartbeatOf(hold))],
                [new StoreOperation.Put(StoreKeys.LeaderHeartbeat, HeartbeatOf(hold))], hold.Token);
            hold.IsStoreFull = false;
            if (commit.Succeeded)
            {
                hold.HeartbeatWritten(sentAt);
            }
            else
            {
                hold.IsReplaced = true;
            }
        }
        catch (Exception e) when (e is PgClusterException or OperationCanceledException)
        {
            // An unwritten heartbeat proves nothing. The next one follows shortly.
            hold.IsStoreFull = e is PgClusterException { Reason: Reason.StoreFull };
        }
    }

    private async Task AskForPromisesAsync(HeldLease hold, TimeSpan timeout)
    {
        var askedAt = time.GetTimestamp();
        using var end = new TimeLimit(timeout, time, hold.Token);
        try
        {
            if (await RequestConfirmation!(hold.Record, hold.IsStoreFull, end.Token))
            {
                // Log only the first promise after a proof from etcd. This comparison must precede the update of ConfirmedAt.
                if (hold.ProvenAt != hold.ConfirmedAt)
                {
                    LogConfirmed(_node, time.GetElapsedTime(hold.Lease.RenewedAt).TotalSeconds);
                }

                hold.ConfirmedAt = askedAt;
            }
        }
        catch (OperationCanceledException)
        {
            // There was no answer in time, and so no promise.
        }
    }

    [LoggerMessage(
        2104, LogLevel.Warning,
        "{Node} cannot renew the leader lease in etcd (last renewal {AgeSeconds} s ago), but remains the leader because all other "
            + "agents confirmed it")]
    private partial void LogConfirmed(string node, double ageSeconds);

    [LoggerMessage(2101, LogLevel.Information, "{Node} acquired the leader lease on timeline {Timeline} at etcd revision {Revision}")]
    private partial void LogTaken(string node, int timeline, long revision);

    [LoggerMessage(2102, LogLevel.Error, "{Node} lost the leader lease, which was last renewed {AgeSeconds} s ago")]
    private partial void LogLost(string node, double ageSeconds);

    [LoggerMessage(2118, LogLevel.Error, "{Node} must step down because its software watchdog could not be started: {Why}")]
    private partial void LogUnguarded(string node, string why);

    [LoggerMessage(2103, LogLevel.Information, "{Node} released the leader lease: {Why}")]
    private partial void LogReleased(string node, string why);
}
