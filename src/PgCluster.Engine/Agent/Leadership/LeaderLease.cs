using Microsoft.Extensions.Logging;
using PgCluster.Engine.Ports;
using PgCluster.Engine.Rules;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Agent;

/// <summary>
/// This node's hold of the leadership: takes it, renews it, and says in time when it cannot be renewed. Whoever runs the server as a
/// primary does so under <see cref="Token"/>.
/// </summary>
internal sealed partial class LeaderLease(
    string node, LeaderTiming timing, IClusterStore store, ILeaderGuard guard, TimeProvider time, ILogger logger) : IAsyncDisposable
{
    // Heartbeats that may be on their way at once: one that the store has not answered must not hold up the next.
    private const int MostHeartbeats = 4;

    private readonly string _node = node;
    private Hold? _hold;

    /// <summary>True while this node leads and can rely on it.</summary>
    /// <remarks>
    /// By the clock, whether or not the keeper has run yet: a process that was frozen must not act on what it held before.
    /// </remarks>
    public bool IsHeld => _hold is { Token.IsCancellationRequested: false } hold && IsInTime(hold);

    /// <summary>Cancelled as soon as this node must not work as the leader any more; cancelled already when it does not lead.</summary>
    public CancellationToken Token => _hold is { } hold && IsInTime(hold) ? hold.Token : new CancellationToken(canceled: true);

    /// <summary>The term this node leads in; null when it does not lead.</summary>
    public string? Term => _hold?.Record.Term;

    /// <summary>The timeline on record for this term; 0 when this node does not lead.</summary>
    public int Timeline => _hold?.Record.Timeline ?? 0;

    /// <summary>What a transaction that only the leader may do has as a condition; null when this node does not lead.</summary>
    public StoreCondition? Holding => _hold is { } hold ? new StoreCondition.ModRevisionIs(StoreKeys.Leader, hold.WrittenAt) : null;

    /// <summary>
    /// False while nobody is to take over by himself: then a leader that cannot renew its lease goes on, and its guard leaves it alone.
    /// Takes effect with the next <see cref="TakeAsync"/> or <see cref="SayAsync"/>, which tell the others.
    /// </summary>
    public bool Enforced { get; set; } = true;

    /// <summary>
    /// Told, once a term, which term is lost and why: the lease could not be renewed in time, or there is no guard and none can be started.
    /// The server has to stop within <see cref="LeaderTiming.StopBudget"/>.
    /// </summary>
    public Action<string, string>? OnLost { get; set; }

    /// <summary>
    /// Asked when half of the lease has gone by without a renewal, and again until there is one: true when every other node promises not to
    /// let anybody lead for the length of a lease, which then counts like a renewal from the moment of asking. It is told whether the store
    /// answers and takes no more writes. Null for never.
    /// </summary>
    public Func<LeaderRecord, bool, CancellationToken, Task<bool>>? AskOthers { get; set; }

    /// <summary>Asks for the lease of a <see cref="TakeAsync"/> that may follow.</summary>
    public EarlyLease AskEarly(CancellationToken cancellationToken) => new(store.GrantLeaseAsync(timing.TimeToLive, cancellationToken));

    /// <summary>
    /// Takes the leadership. The key must be as it was read, absent included, and <paramref name="conditions"/> must hold;
    /// <paramref name="operations"/> are done in the same transaction. False when the store said no: nothing was changed.
    /// </summary>
    /// <param name="current">The key as it was read; null when it was absent.</param>
    /// <param name="begins">The record of the new term, which gets its id here.</param>
    /// <param name="conditions">What must hold besides.</param>
    /// <param name="operations">What is written besides.</param>
    /// <param name="cancellationToken">Ends the try; when the key was written by then, it stands until its lease ends.</param>
    /// <param name="early">What <see cref="AskEarly"/> gave; null to ask now.</param>
    public async Task<bool> TakeAsync(
        StoreEntry? current, LastLeader begins, IReadOnlyList<StoreCondition> conditions, IReadOnlyList<StoreOperation> operations,
        EarlyLease? early, CancellationToken cancellationToken)
    {
        if (Interlocked.Exchange(ref _hold, null) is { } before)
        {
            await before.EndAsync();
            await before.Lease.AbandonAsync();
        }

        await guard.EnsureAsync(cancellationToken);
        var lease = (early is null ? null : await early.ClaimAsync()) ?? await store.GrantLeaseAsync(timing.TimeToLive, cancellationToken);
        var hold = new Hold(
            lease, new LeaderRecord(_node, begins.Timeline, Guid.CreateVersion7(time.GetUtcNow()).ToString("n")), begins, !Enforced);

        // Before the key: from the moment it stands there the server may be told to accept writes. A deadline that is set already belongs
        // to a term before, under which the server may be running: until the new key is written, nothing else ends it in time.
        var wasArmed = guard.IsArmed;
        if (hold.IsGuarded && !wasArmed)
        {
            guard.Arm(timing.KillAfter - time.GetElapsedTime(lease.RenewedAt));
        }

        try
        {
            var commit = await store.CommitAsync(
                [StoreCondition.Unchanged(StoreKeys.Leader, current), .. conditions],
                [
                    new StoreOperation.Put(StoreKeys.Leader, hold.Record.ToJson(), lease),
                    new StoreOperation.Put(StoreKeys.LastLeader, hold.Said.ToJson()),
                    new StoreOperation.Put(StoreKeys.LeaderHeartbeat, HeartbeatOf(hold)),
                    .. operations,
                ],
                cancellationToken);
            if (commit.Succeeded)
            {
                if (hold.IsGuarded)
                {
                    guard.Arm(timing.KillAfter - time.GetElapsedTime(lease.RenewedAt));
                }
                else
                {
                    guard.Disarm();
                }

                hold.WrittenAt = commit.Revision;
                hold.Keeper = Task.Run(() => KeepAsync(hold), CancellationToken.None);
                _hold = hold;
                LogTaken(_node, begins.Timeline, commit.Revision);
                return true;
            }
        }
        catch
        {
            // Whether the key was written is not known, and the server may be running as a primary: were the key taken away now, another
            // node could lead at once. It ends by itself, after the guard's deadline.
            await lease.AbandonAsync();
            throw;
        }

        await lease.DisposeAsync();
        if (!wasArmed)
        {
            guard.Disarm();
        }

        return false;
    }

    /// <summary>
    /// Says in the store that the server was stopped for an operation, whose target may take over, or with null that it was not. False when
    /// this node does not lead any more. One call at a time, as for <see cref="SayAsync"/>.
    /// </summary>
    public async Task<bool> YieldAsync(string? operationId, CancellationToken cancellationToken)
    {
        if (_hold is not { } hold)
        {
            return false;
        }

        // Before the target can take over, which ends the heartbeats of this term.
        hold.Yields |= operationId is not null;
        var record = hold.Record with { YieldsTo = operationId };
        var commit = await store.CommitAsync(
            [new StoreCondition.ModRevisionIs(StoreKeys.Leader, hold.WrittenAt)],
            [new StoreOperation.Put(StoreKeys.Leader, record.ToJson(), hold.Lease)],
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
    /// Writes how far this leader has come, with <paramref name="operations"/>, in one transaction that a leader which was replaced cannot
    /// do. False when it was.
    /// </summary>
    public async Task<bool> SayAsync(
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

        hold.Said = progress(hold.Said) with { Unguarded = !Enforced };
        var commit = await store.CommitAsync(
            [new StoreCondition.ModRevisionIs(StoreKeys.Leader, hold.WrittenAt)],
            [new StoreOperation.Put(StoreKeys.LastLeader, hold.Said.ToJson()), .. operations],
            cancellationToken);

        // Only when the others know that the end of the lease proves nothing any more; and not beside the keeper, which would set the
        // deadline again.
        lock (hold.Arming)
        {
            var wasGuarded = hold.IsGuarded;
            hold.IsGuarded = commit.Succeeded ? !hold.Said.Unguarded : wasGuarded || Enforced;
            if (wasGuarded && !hold.IsGuarded)
            {
                guard.Disarm();
            }
        }

        return commit.Succeeded;
    }

    /// <summary>
    /// Gives the leadership back at once, so that somebody else can be elected; only once the server does not run as a primary any more.
    /// When another node has taken it over already, only this node's own part ends.
    /// </summary>
    /// <param name="why">What others are told.</param>
    /// <param name="cancellationToken">Ends the call to the store; the lease then ends by itself.</param>
    public async Task ReleaseAsync(string why, CancellationToken cancellationToken)
    {
        if (Interlocked.Exchange(ref _hold, null) is { } hold)
        {
            await hold.EndAsync();
            try
            {
                // In one step: who sees the key gone finds the reason.
                await store.CommitAsync(
                    [new StoreCondition.ModRevisionIs(StoreKeys.Leader, hold.WrittenAt)],
                    [
                        new StoreOperation.Delete(StoreKeys.Leader),
                        new StoreOperation.Put(StoreKeys.LastLeader, (hold.Said with { Left = why }).ToJson())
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
    }

    /// <summary>
    /// For this node's next agent, which is in another process and takes the leadership up when it has begun its work: from here on it is
    /// no loss that another term sends heartbeats. <see cref="UntilRelievedAsync"/> says when.
    /// </summary>
    public void AwaitRelief()
    {
        if (_hold is { } hold)
        {
            hold.Yields = true;
        }
    }

    /// <summary>
    /// True when this node does not lead, or the store still writes its heartbeats: without the store the next agent could not take the
    /// leadership up.
    /// </summary>
    public bool CanBeRelieved => _hold is not { IsReplaced: false } hold || time.GetElapsedTime(hold.HeartbeatAt) < timing.TimeToLive / 2;

    /// <summary>
    /// Renews until another term sends heartbeats; at most for the length of a lease with a store that answers, after which whoever was to
    /// come has not.
    /// </summary>
    public async Task UntilRelievedAsync()
    {
        var began = time.GetTimestamp();
        while (_hold is { IsReplaced: false, Token.IsCancellationRequested: false } && time.GetElapsedTime(began) < timing.TimeToLive)
        {
            if (!CanBeRelieved)
            {
                began = time.GetTimestamp();
            }

            await Task.Delay(timing.HeartbeatInterval / 10, time);
        }
    }

    /// <summary>
    /// Renews no more, and leaves key and guard as they are: this node's next agent takes them over, or the guard stops the server in time.
    /// </summary>
    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _hold, null) is { } hold)
        {
            await hold.EndAsync();
            await hold.Lease.AbandonAsync();
        }
    }

    private bool IsInTime(Hold hold) => time.GetElapsedTime(hold.ProvenAt) < LimitOf(hold);

    private string HeartbeatOf(Hold hold) => new LeaderHeartbeat(hold.Record.Term, timing.TimeToLive.TotalSeconds).ToJson();

    private TimeSpan LimitOf(Hold hold) => hold.IsGuarded ? timing.StopAfter : timing.TimeToLive;

    /// <summary>Keeps the guard's deadline in step with the lease, and gives up in time when there is no renewal.</summary>
    private async Task KeepAsync(Hold hold)
    {
        var armedFor = 0L;
        var ensuring = Task.CompletedTask;
        try
        {
            var asking = Task.CompletedTask;
            var heartbeats = new List<Task>();
            var heartbeatAt = hold.HeartbeatAt;
            while (true)
            {
                var provenAt = hold.ProvenAt;
                var age = time.GetElapsedTime(provenAt);
                var left = LimitOf(hold) - age;
                var isLost = hold.Lease.Lost.IsCancellationRequested;
                if (!hold.IsGuarded && ensuring.IsFaulted)
                {
                    // Found out while nobody was to take over: when somebody may again, it is old.
                    ensuring = Task.CompletedTask;
                }

                var obstacle = hold.IsGuarded ? ensuring.Exception?.InnerException : null;
                if (((isLost || (hold.IsReplaced && !hold.Yields)) && provenAt != hold.VouchedAt) || left <= TimeSpan.Zero
                    || obstacle is not null)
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
                    if (hold.IsGuarded)
                    {
                        OnLost?.Invoke(
                            hold.Record.Term,
                            obstacle is null
                                ? "the leader lease could not be renewed"
                                : $"the software watchdog is not running: {obstacle.Message}");
                    }

                    return;
                }

                if (AskOthers is not null && hold.IsGuarded && asking.IsCompleted && age > timing.TimeToLive / 2)
                {
                    asking = AskAsync(hold, left);
                }

                heartbeats.RemoveAll(b => b.IsCompleted);
                if (!hold.IsReplaced && heartbeats.Count < MostHeartbeats && time.GetElapsedTime(heartbeatAt) >= timing.HeartbeatInterval)
                {
                    heartbeatAt = time.GetTimestamp();
                    heartbeats.Add(SendHeartbeatAsync(hold, heartbeatAt));
                }

                var isRenewed = provenAt != armedFor;
                lock (hold.Arming)
                {
                    if (isRenewed && hold.IsGuarded)
                    {
                        armedFor = provenAt;
                        guard.Arm(timing.KillAfter - age);
                    }
                }

                if (isRenewed && hold.IsGuarded && ensuring.IsCompleted)
                {
                    // Not waited for: a guard may take longer to start than this lease lasts without a heartbeat.
                    ensuring = guard.EnsureAsync(hold.Token);
                }

                var next = timing.TimeToLive / 24;
                using var either = CancellationTokenSource.CreateLinkedTokenSource(hold.Token, isLost ? hold.Token : hold.Lease.Lost);
                await Task.Delay(next < left ? next : left, time, either.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                hold.Token.ThrowIfCancellationRequested();
            }
        }
        catch (OperationCanceledException) when (hold.Token.IsCancellationRequested)
        {
            // This node has left the leadership by itself.
        }
        finally
        {
            // Whoever ends this may let go of the guard next.
            await ensuring.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task SendHeartbeatAsync(Hold hold, long sentAt)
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
            // Not written, and so no proof; the next one comes soon.
            hold.IsStoreFull = e is PgClusterException { Reason: Reason.StoreFull };
        }
    }

    private async Task AskAsync(Hold hold, TimeSpan budget)
    {
        var askedAt = time.GetTimestamp();
        using var end = new TimeLimit(budget, time, hold.Token);
        try
        {
            if (await AskOthers!(hold.Record, hold.IsStoreFull, end.Token))
            {
                hold.VouchedAt = askedAt;
                LogVouched(_node, time.GetElapsedTime(hold.Lease.RenewedAt).TotalSeconds);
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
    private partial void LogVouched(string node, double ageSeconds);

    [LoggerMessage(2101, LogLevel.Information, "{Node} acquired the leader lease on timeline {Timeline} at etcd revision {Revision}")]
    private partial void LogTaken(string node, int timeline, long revision);

    [LoggerMessage(2102, LogLevel.Error, "{Node} lost the leader lease, which was last renewed {AgeSeconds} s ago")]
    private partial void LogLost(string node, double ageSeconds);

    [LoggerMessage(2118, LogLevel.Error, "{Node} must step down because its software watchdog could not be started: {Why}")]
    private partial void LogUnguarded(string node, string why);

    [LoggerMessage(2103, LogLevel.Information, "{Node} released the leader lease: {Why}")]
    private partial void LogReleased(string node, string why);

#pragma warning disable CA1001 // Its token outlives it: others hold it.
    private sealed class Hold(IStoreLease lease, LeaderRecord record, LastLeader begins, bool unguarded)
#pragma warning restore CA1001
    {
        private readonly CancellationTokenSource _ended = new();
        private readonly Lock _beating = new();
        private long _heartbeatAt = lease.RenewedAt;
        private volatile bool _isStoreFull;
        private volatile bool _isReplaced;
        private volatile bool _yields;

        public IStoreLease Lease => lease;

        public CancellationToken Token => _ended.Token;

        public LeaderRecord Record { get; set; } = record;

        public LastLeader Said { get; set; } = begins with { Term = record.Term, Unguarded = unguarded };

        /// <summary>True when the server is stopped in time if the lease is not renewed.</summary>
        public bool IsGuarded { get; set; } = !unguarded;

        /// <summary>Held while the guard's deadline is set or taken away.</summary>
        public Lock Arming { get; } = new();

        /// <summary>Mod-revision of the key as this node wrote it last: another one means that somebody else leads.</summary>
        public long WrittenAt { get; set; }

        /// <summary>Timestamp from which the others' latest promise counts; before any other when they gave none.</summary>
        public long VouchedAt { get; set; } = long.MinValue;

        /// <summary>
        /// When the latest heartbeat was sent that the store has written; the take was the first, and the lease is older than that.
        /// </summary>
        public long HeartbeatAt => Volatile.Read(ref _heartbeatAt);

        /// <summary>True while the store answers that it takes no more writes.</summary>
        public bool IsStoreFull
        {
            get => _isStoreFull;
            set => _isStoreFull = value;
        }

        /// <summary>True once the store has said that another term sends heartbeats.</summary>
        public bool IsReplaced
        {
            get => _isReplaced;
            set => _isReplaced = value;
        }

        /// <summary>
        /// True while another term may follow that is nothing to stop the server for: it is stopped for an operation, whose target may take
        /// over, or this node's next agent is about to.
        /// </summary>
        public bool Yields
        {
            get => _yields;
            set => _yields = value;
        }

        /// <summary>
        /// Timestamp from which it is known for the length of a lease that nobody else leads: the store ends the lease by its renewals, and
        /// the other nodes count from the heartbeats.
        /// </summary>
        public long ProvenAt => Math.Max(IsReplaced && Yields ? Lease.RenewedAt : Math.Min(Lease.RenewedAt, HeartbeatAt), VouchedAt);

        public Task Keeper { get; set; } = Task.CompletedTask;

        /// <summary>The store has written a heartbeat; answers may come in any order.</summary>
        public void HeartbeatWritten(long sentAt)
        {
            lock (_beating)
            {
                Volatile.Write(ref _heartbeatAt, Math.Max(_heartbeatAt, sentAt));
            }
        }

        public Task CancelAsync() => _ended.CancelAsync();

        public async Task EndAsync()
        {
            await _ended.CancelAsync();
            await Keeper.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }
}
