using Microsoft.Extensions.Logging;
using PgCluster.Engine.Node;

namespace PgCluster.Engine.Leadership;

/// <summary>
/// The leader's side of leader.standby_lease. From the moment a <see cref="StandbyLeaseRecord"/> may be in etcd until it is certainly
/// withdrawn or its term is over, the software watchdog freezes the server unless the recorded grants are renewed in time. A leader whose
/// renewals are late withdraws the lease, and depends only on leader.ttl for a while. <see cref="FailoverTimeRule"/> decides
/// the length, which changes only while the lease is withdrawn.
/// </summary>
internal sealed partial class StandbyLease(NodeContext node, NodeLeader leader, ISoftwareWatchdog guard, ILogger logger)
{
    private static readonly IReadOnlyDictionary<string, string> NoGrants = new Dictionary<string, string>();

    private readonly StandbyLeaseTiming _configured = new(node.Config.Leader.StandbyLease);
    private readonly SilenceRecorder _silences = new(node, logger);
    private readonly TaskCompletionSource _continued = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Lock _sync = new();
    private readonly Dictionary<string, Task> _requests = [];

    // The latest grant of each node, and when its latest successful renewal was sent.
    private readonly Dictionary<string, (string Grant, long SentAt)> _renewals = [];

    // The record that the standbys may act on; _renewedAt is the time from which its current lease counts.
    // Invariants: it is set before its write is sent, and cleared only when etcd has confirmed the withdrawal or the term is over. While
    // it is set, the watchdog has a deadline for the freeze, and the phase is not Withdrawn. Without it, the phase is not Recorded.
    // For example, the write of a record times out. etcd may apply it later, so the server must still freeze in time.
    private StandbyLeaseRecord? _binding;
    private StandbyLeaseTiming _timing = new(node.Config.Leader.StandbyLease);
    private SilenceRecord _silenceRecord = SilenceRecord.Empty;

    // The latest decision of FailoverTimeRule; null before the first. _timing has the length in use, which may differ from it.
    private FailoverTime? _wanted;

    private long _renewedAt;
    private Phase _phase;
    private bool _wasFrozen;
    // When a renewal was last late; null once the probation after it is over.
    private long? _lateAt;
    // When a handoff last requested a withdrawal; long.MinValue for never.
    private long _handoffAt = long.MinValue;
    private volatile bool _isRetired;

    /// <summary>What etcd has of this term's standby lease.</summary>
    private enum Phase
    {
        /// <summary>No grants. The server depends only on leader.ttl.</summary>
        Withdrawn = 0,

        /// <summary>The binding record, which etcd has confirmed.</summary>
        Recorded,

        /// <summary>Unknown: a write is unconfirmed, or etcd has reverted. Unless it is confirmed, the lease is withdrawn next.</summary>
        InDoubt,
    }

    private bool IsConfigured => _configured.Length > TimeSpan.Zero;

    // The timing of the loop. Without a configured lease, it runs only for that of a continued term.
    private StandbyLeaseTiming Pace => IsConfigured ? _configured : _timing;

    private bool AwaitsHandoff => _handoffAt != long.MinValue && node.Time.GetElapsedTime(_handoffAt) < node.Config.Leader.Ttl;

    private bool IsNewlyPromoted => leader.PromotedAt is { } at && node.Time.GetElapsedTime(at) < node.Config.Health.FailoverTimeout;

    // The standbys use the lease only for a failover that loses no commit.
    private bool IsSynchronous => leader.LastServing is { Policy.Count: > 0, Server.DurabilityGaps: null or [] };

    // The renewals continue while the rule wants no lease, because they measure the silences.
    private bool IsPossible => !_isRetired && !AwaitsHandoff && node.Lease is { IsHeld: true, Enforced: true, HasYielded: false }
        && IsSynchronous && guard.CanFreeze;

    private bool IsWanted => IsPossible && _wanted is { UsesStandbyLease: true } wanted && wanted.Length == _timing.Length;

    /// <summary>Runs until cancelled. It then withdraws the lease, so that the server is not frozen while no agent runs.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        if (IsConfigured)
        {
            await MaintainAsync(() => true, cancellationToken);
        }
        else
        {
            // The previous agent may have used the lease. A term that is continued from it needs renewals until the lease is withdrawn.
            Retire();
            await _continued.Task.WaitAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await MaintainAsync(() => _binding is not null, cancellationToken);
        }

        Retire();
        using var limit = new CancellationTokenSource(Pace.Length, node.Time);
        await MaintainAsync(() => _binding is not null, limit.Token);
    }

    /// <summary>Takes over the lease of a continued term. The server is frozen until the grants are renewed.</summary>
    public void Continue(LeadershipNote note)
    {
        lock (_sync)
        {
            if (note.StandbyLease is { } record && record.Term == node.Lease.Term)
            {
                _binding = record;
                _timing = new(note.StandbyLeaseLength);
                _phase = Phase.InDoubt;

                // Count the lease as expired, because this process has renewed no grant yet.
                _renewedAt = node.Time.GetTimestamp() - (long)(_timing.Length.TotalSeconds * node.Time.TimestampFrequency);
                _continued.TrySetResult();
            }
        }
    }

    /// <summary>Withdraws the lease soon, and permanently.</summary>
    public void Retire() => _isRetired = true;

    /// <summary>
    /// Requests a withdrawal, and returns true once etcd has confirmed it. No process renews the lease during a handoff, so the server
    /// would otherwise stay frozen until the successor reaches etcd. The request expires after leader.ttl, in case the handoff fails.
    /// </summary>
    public bool TryWithdrawForHandoff()
    {
        lock (_sync)
        {
            _handoffAt = node.Time.GetTimestamp();
            return _binding is null;
        }
    }

    /// <summary>Takes the state that a round has read. A restore of etcd can bring back a record that was withdrawn.</summary>
    public void Observe(ClusterState state)
    {
        lock (_sync)
        {
            // etcd has a record of this term, and it is not the binding one.
            if (state.StandbyLease is { } recorded && recorded.Term == node.Lease.Term
                && (_binding is null || !Agree(_binding, recorded.Grants)))
            {
                _phase = Phase.InDoubt;
            }

            _silenceRecord = state.Silences;
            Decide();
        }
    }

    private void Decide()
    {
        lock (_sync)
        {
            string[] available = [.. node.SitePeers.Where(name => node.IsHealthy(name) != false && (Streams(name) || IsExpected(name)))];
            _wanted = FailoverTimeRule.Decide(node.OwnSite, node.Self.Name, available, _silenceRecord, node.Time.GetUtcNow());

            // Report a standby lease only while it is in effect at the wanted length. Until then, leader.ttl applies.
            node.FailoverTime = !_wanted.UsesStandbyLease || (_binding is not null && IsWanted)
                ? _wanted
                : FailoverTimeRule.WithoutLease(node.Config, FailoverTime.LeaderTtl, WhyUnused());
        }
    }

    private bool Streams(string name) =>
        leader.LastServing?.Server.Standbys.Any(standby => standby.Name == name && standby.State == "streaming") == true;

    /// <summary>After a failover, a node whose agent has responded is about to rejoin.</summary>
    private bool IsExpected(string name) => IsNewlyPromoted && _renewals.ContainsKey(name) && !node.IsSuspended(name);

    private string WhyUnused()
    {
        if (!IsSynchronous)
        {
            return "commits do not wait for a standby";
        }

        if (!guard.CanFreeze)
        {
            return "the software watchdog cannot freeze the server";
        }

        return _lateAt is null
            ? "the standbys have not granted the standby lease yet"
            : "a renewal of the standby lease was late within the last minute";
    }

    private static bool Agree(StandbyLeaseRecord record, IReadOnlyDictionary<string, string> grants) =>
        record.Grants.Count == grants.Count && !grants.Except(record.Grants).Any();

    private async Task MaintainAsync(Func<bool> continues, CancellationToken cancellationToken)
    {
        var changing = Task.CompletedTask;
        var recording = Task.CompletedTask;
        while (continues() && !cancellationToken.IsCancellationRequested)
        {
            ForgetEndedTerm();
            ReportFreeze();
            if (IsNewlyPromoted)
            {
                Decide();
            }

            var isRenewing = IsPossible || _phase != Phase.Withdrawn;
            if (isRenewing)
            {
                AdoptLength();
                Renew(cancellationToken);
                if (changing.IsCompleted)
                {
                    changing = ChangeAsync(cancellationToken);
                }
            }

            if (recording.IsCompleted)
            {
                recording = _silences.RecordAsync(isRenewing, _binding is not null, cancellationToken);
            }

            // Do not wait out the interval after the last withdrawal, because a handoff waits for it.
            var interval = Task.Delay(Pace.RenewalInterval, node.Time, cancellationToken);
            await Task.WhenAny(interval, changing);
            if (continues())
            {
                await interval.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }

        await Task.WhenAll(changing, recording);
    }

    /// <summary>
    /// Changes to the wanted length while no lease is recorded. A standby's promise lasts only for the length that was requested, so the
    /// earlier renewals are discarded.
    /// </summary>
    private void AdoptLength()
    {
        lock (_sync)
        {
            if (_binding is null && _wanted is { UsesStandbyLease: true } wanted && wanted.Length != _timing.Length)
            {
                _timing = new(wanted.Length);
                _renewals.Clear();
            }
        }
    }

    private void ForgetEndedTerm()
    {
        lock (_sync)
        {
            Assertion.Holds(_binding is null ? _phase != Phase.Recorded : _phase != Phase.Withdrawn);

            // The term is also null while this node acquires the lease again, which may fail. The watchdog stays armed meanwhile.
            var term = node.Lease.Term;
            var hasEnded = (term is null && !guard.IsArmed) || node.Lease.HasYielded;
            var hasNewTerm = term is not null && term != _binding?.Term;
            if (_binding is not null && (hasEnded || hasNewTerm))
            {
                Unbind();
            }

            if (hasEnded)
            {
                _renewals.Clear();
                _lateAt = null;
                _phase = Phase.Withdrawn;
            }
        }
    }

    private void ReportFreeze()
    {
        lock (_sync)
        {
            var isFrozen = _binding is not null && node.Time.GetElapsedTime(_renewedAt) > _timing.FreezeAfter;
            if (isFrozen && !_wasFrozen)
            {
                LogFrozen(node.Self.Name);
            }

            _wasFrozen = isFrozen;
        }
    }

    private void Unbind()
    {
        _binding = null;
        if (_phase == Phase.Recorded)
        {
            _phase = Phase.Withdrawn;
        }

        guard.FreezeAfter(null);
        node.Notes.Update(note => note with { StandbyLease = null });
    }

    private void Renew(CancellationToken cancellationToken)
    {
        foreach (var name in node.SitePeers.Where(name => _requests.GetValueOrDefault(name)?.IsCompleted != false))
        {
            _requests[name] = RenewAsync(name, cancellationToken);
        }
    }

    private async Task RenewAsync(string name, CancellationToken cancellationToken)
    {
        var sentAt = node.Time.GetTimestamp();
        var timing = _timing;
        using var limit = new TimeLimit(timing.LateAfter, node.Time, cancellationToken);
        try
        {
            var grant = await node.Peers.Grantor(name).RenewGrantAsync(node.Self.Name, timing.Length, limit.Token);
            lock (_sync)
            {
                _silences.Heard(sentAt, _binding?.Term, _timing);

                // AdoptLength may have changed the length during the request. The standby's promise is only for the requested one.
                if (timing == _timing)
                {
                    // Read IsLate before this renewal is recorded, which may end the lateness.
                    if (IsLate)
                    {
                        _lateAt = node.Time.GetTimestamp();
                    }

                    _renewals[name] = (grant, sentAt);
                    Extend();
                }
            }
        }
        catch (Exception e) when (e is PgClusterException or OperationCanceledException)
        {
            // The request has failed without a timeout. If the host responds, its agent is only restarting, which is no silence of the
            // network. The health observers report a node that stays down.
            if (!limit.Token.IsCancellationRequested && _silences.IsOverdue
                && await node.HostAnswersAsync(name, Pace.RenewalInterval, CancellationToken.None))
            {
                _silences.Heard(sentAt, term: null, timing);
            }
        }
    }

    /// <summary>True if the recorded lease is late. While there is none, true if no standby has renewed its grant in time.</summary>
    private bool IsLate
    {
        get
        {
            if (_binding is not null)
            {
                return node.Time.GetElapsedTime(_renewedAt) > _timing.LateAfter;
            }

            return _renewals.Count > 0 && node.Time.GetElapsedTime(_renewals.Values.Max(r => r.SentAt)) > _timing.LateAfter;
        }
    }

    /// <summary>Moves the watchdog's deadline for the freeze, according to the latest renewals.</summary>
    private void Extend()
    {
        if (_binding is { } record)
        {
            _renewedAt = Math.Max(_renewedAt, RenewedAt(record));
            guard.FreezeAfter(_timing.FreezeAfter - node.Time.GetElapsedTime(_renewedAt));
        }
    }

    /// <summary>
    /// The latest time since which enough of the recorded grants have been renewed. For example, if two renewals are needed, it is the time
    /// of the second newest one. It is long.MinValue if there are too few.
    /// </summary>
    private long RenewedAt(StandbyLeaseRecord record) => _renewals.Where(r => record.Grants.GetValueOrDefault(r.Key) == r.Value.Grant)
        .Select(r => r.Value.SentAt).Append(long.MinValue).OrderDescending().Take(record.RenewalsNeeded).Last();

    private Dictionary<string, string> GrantsRenewedWithin(TimeSpan age) =>
        _renewals.Where(r => node.Time.GetElapsedTime(r.Value.SentAt) <= age).ToDictionary(r => r.Key, r => r.Value.Grant);

    private async Task ChangeAsync(CancellationToken cancellationToken)
    {
        try
        {
            if (await WhyWithdrawAsync(cancellationToken) is { } why)
            {
                await WithdrawAsync(why, cancellationToken);
            }
            else if (_binding is null && IsWanted)
            {
                await RecordAsync(cancellationToken);
            }
        }
        catch (Exception e) when (e is PgClusterException or OperationCanceledException)
        {
            // The rounds report an unavailable etcd. A record that may have been written stays binding.
        }
    }

    /// <summary>The reason for withdrawing the lease now; null if there is none.</summary>
    private async Task<string?> WhyWithdrawAsync(CancellationToken cancellationToken)
    {
        StandbyLeaseRecord record;
        lock (_sync)
        {
            if (_binding is null || !IsLate)
            {
                return WhyWithdrawUnlessLate();
            }

            record = _binding;
            _lateAt = node.Time.GetTimestamp();
        }

        // The recorded lease is late. If enough hosts respond, only their agents are slow, and the lease is withdrawn at once. An isolated
        // leader waits instead, so that the standbys can replace it while they have every commit.
        var answers = await Task.WhenAll(
            record.Grants.Keys.Select(name => node.HostAnswersAsync(name, _timing.RenewalInterval, cancellationToken)));
        if (answers.Count(answered => answered) >= record.RenewalsNeeded)
        {
            return "a renewal was late";
        }

        if (node.Time.GetElapsedTime(_renewedAt) > _timing.IsolatedUntil)
        {
            return "the standbys are unreachable";
        }

        return null;
    }

    /// <summary>The reason for a withdrawal while no binding record is late; null if there is none. Call it with the lock.</summary>
    private string? WhyWithdrawUnlessLate()
    {
        if (_phase is Phase.InDoubt)
        {
            return "its record in etcd is uncertain";
        }

        if (_phase is Phase.Withdrawn)
        {
            return null;
        }

        // The phase is Recorded. There is therefore a binding record, which was written after Decide had set _wanted.
        if (!IsPossible)
        {
            return "the agent is stopping, automatic failover is off, or commits do not wait for a standby";
        }

        if (!IsWanted)
        {
            return _wanted!.Why;
        }

        // A renewal was late, although the lease has been renewed since.
        if (_lateAt is not null)
        {
            return "a renewal was late";
        }

        return Agree(_binding!, GrantsRenewedWithin(_timing.Patience)) ? null : "the standbys have changed";
    }

    private async Task WithdrawAsync(string why, CancellationToken cancellationToken)
    {
        lock (_sync)
        {
            _phase = Phase.InDoubt;
        }

        if (await WriteAsync(() => NoGrants, cancellationToken))
        {
            lock (_sync)
            {
                Unbind();
                _phase = Phase.Withdrawn;
            }

            LogWithdrawn(node.Self.Name, why);
        }
    }

    private async Task RecordAsync(CancellationToken cancellationToken)
    {
        lock (_sync)
        {
            _lateAt = _lateAt is { } at && node.Time.GetElapsedTime(at) < StandbyLeaseTiming.Probation ? at : null;
            if (_lateAt is not null || GrantsRenewedWithin(_timing.LateAfter).Count == 0)
            {
                return;
            }
        }

        var term = node.Lease.Term;
        var isWritten = await WriteAsync(Bind, cancellationToken);
        lock (_sync)
        {
            if (isWritten && _binding is { } record)
            {
                _phase = Phase.Recorded;
                LogRecorded(node.Self.Name, _timing.Length.TotalSeconds, record.Grants.Count);
            }
        }

        IReadOnlyDictionary<string, string>? Bind()
        {
            lock (_sync)
            {
                var grants = GrantsRenewedWithin(_timing.LateAfter);
                if (grants.Count == 0 || term is null || term != node.Lease.Term || !IsWanted)
                {
                    return null;
                }

                _binding = new(term, grants);
                _renewedAt = long.MinValue;
                _phase = Phase.InDoubt;
                node.Notes.Update(note => note with { StandbyLease = _binding, StandbyLeaseLength = _timing.Length });
                Extend();
                return grants;
            }
        }
    }

    /// <summary>Each write requires the key to be unchanged, so that one that timed out cannot take effect after a later one.</summary>
    /// <param name="grants">Called immediately before the write. Returns null to write nothing.</param>
    private async Task<bool> WriteAsync(Func<IReadOnlyDictionary<string, string>?> grants, CancellationToken cancellationToken)
    {
        var term = node.Lease.Term;
        var holding = node.Lease.Holding;
        var entry = await node.Store.GetAsync(StoreKeys.StandbyLease, cancellationToken);
        if (term is null || holding is null || grants() is not { } value)
        {
            return false;
        }

        var commit = await node.Store.CommitAsync(
            [holding, StoreCondition.Unchanged(StoreKeys.StandbyLease, entry)], [new StandbyLeaseRecord(term, value).Put()],
            cancellationToken);
        return commit.Succeeded;
    }

    [LoggerMessage(2105, LogLevel.Information, "{Node} holds the standby lease of {Seconds} s; standbys that grant it: {Standbys}")]
    private partial void LogRecorded(string node, double seconds, int standbys);

    [LoggerMessage(2106, LogLevel.Information, "{Node} withdrew the standby lease: {Why}")]
    private partial void LogWithdrawn(string node, string why);

    [LoggerMessage(2115, LogLevel.Warning, "PostgreSQL on {Node} is frozen until the standby lease is renewed, or withdrawn in etcd")]
    private partial void LogFrozen(string node);
}
