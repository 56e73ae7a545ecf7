using Microsoft.Extensions.Logging;
using PgCluster.Engine.Node;

namespace PgCluster.Engine.Replication;

/// <summary>
/// Applies <see cref="SynchronousPolicyRule"/> on the leader, one step per round, and chooses the initial synchronous_standby_names of a
/// new leader.
/// </summary>
/// <param name="isVoter">Whether a node is a synchronous candidate.</param>
internal sealed partial class SynchronousStandbyLoop(NodeContext node, Func<string, bool> isVoter, TimeProvider time, ILogger logger)
{
    private readonly NodeConfig _self = node.Self;
    private readonly StandbyWatch _standbys = new(node.Self, node.OwnSite, node.IsHealthy, node.IsSuspended, isVoter, node.IsCutOff, time);

    // The list that the latest probe showed, with that server's timeline and system identifier, and when it was first seen.
    private (string Names, int Timeline, string? System) _seen;
    private long _seenAt;

    // A new list becomes the sole policy in two rounds. _isOldListUnused becomes true one probe interval after _seenAt, when no backend can
    // still be using an earlier list. The next round then sets _solePolicySince to the WAL position of its probe. Every later commit was
    // acknowledged under the present list alone.
    private bool _isOldListUnused;
    private Lsn? _solePolicySince;

    // The list that this agent last wrote successfully; null before the first write, during a write, and after a failed one.
    private volatile string? _written;

    // On a hung disk, a write outlasts its round. The recorded policy must cover that write's list until it has finished.
    private Task _writing = Task.CompletedTask;

    // True if EnforceAsync has stopped waiting for _writing, and has yet to collect its result.
    private bool _isOverdue;

    /// <summary>Decides this round's step. Write the step's record to etcd before calling <see cref="EnforceAsync"/>.</summary>
    /// <param name="server">The leader's server.</param>
    /// <param name="recorded">The recorded policy.</param>
    /// <param name="isFailingOver">See <see cref="SynchronousSituation.IsFailingOver"/>.</param>
    public SynchronousStep Decide(PostgresStatus server, SynchronousPolicyRecord? recorded, bool isFailingOver)
    {
        if (!_writing.IsCompleted)
        {
            return new SynchronousStep(null, null, "the previous change of synchronous_standby_names is still being written");
        }

        if (_seen.Timeline != server.Timeline)
        {
            _standbys.Clear();
        }

        // When a probe shows a new list, every backend has been signaled, but may still be acknowledging one last commit under the old
        // list.
        var shown = (server.SynchronousStandbyNames, server.Timeline, server.SystemIdentifier);
        if (_seen != shown)
        {
            _seen = shown;
            _seenAt = time.GetTimestamp();
            _isOldListUnused = false;
            _solePolicySince = null;
        }
        else if (_solePolicySince is null)
        {
            // _isOldListUnused is read before it is updated, so it is the previous round's finding. The probe of the round that finds the
            // wait over may have been taken before its end, and so its position cannot be used.
            _solePolicySince = _isOldListUnused ? server.Lsn : null;
            _isOldListUnused = time.GetElapsedTime(_seenAt) >= node.Config.Agent.ProbeInterval;
        }

        return SynchronousPolicyRule.Next(new SynchronousSituation(
            node.Config.Synchronous, _self.Name, _self.FailureDomain, server, recorded, _solePolicySince,
            _written == server.SynchronousStandbyNames, _standbys.Look(server))
        {
            Places = node.Config.Roles.Voters - 1,
            IsFailingOver = isFailingOver,
        });
    }

    /// <summary>Restarts the standbys' timers. Called when the leader's server is restarted.</summary>
    public void ExpectStandbys() => _standbys.Clear();

    /// <summary>Writes the step's list to PostgreSQL, if it has one. Returns true if the next round should start immediately.</summary>
    public async Task<bool> EnforceAsync(SynchronousStep step, CancellationToken cancellationToken)
    {
        if (_isOverdue && _writing.IsCompleted)
        {
            // An earlier round stopped waiting for this write. It is awaited again to throw its error, which has not been reported yet.
            _isOverdue = false;
            await _writing;
        }

        if (step.Enforce is { } list)
        {
            _writing = Task.Run(() => WriteAsync(list, step.Why, cancellationToken), CancellationToken.None);
            try
            {
                await _writing.WaitAsync(node.Config.Health.FailoverTimeout / 2, time, cancellationToken);
            }
            catch (TimeoutException)
            {
                _isOverdue = true;
                throw StillWriting();
            }
        }

        return !step.IsNothing;
    }

    /// <summary>
    /// Sets and returns the initial list of a standby that is about to be promoted, so that it applies to the very first commit. In manual
    /// mode the standby keeps its own list if that is usable.
    /// </summary>
    /// <param name="before">The standby.</param>
    /// <param name="voters">The standbys that are available; null for those that the observers do not report as unhealthy.</param>
    /// <param name="cancellationToken">Safe to cancel, because the list has no effect on a standby.</param>
    public async Task<SynchronousList> PrepareAsync(
        PostgresStatus before, ClusterState state, IReadOnlyList<string>? voters, CancellationToken cancellationToken)
    {
        if (!_writing.IsCompleted)
        {
            throw StillWriting();
        }

        var present = SynchronousList.Parse(before.SynchronousStandbyNames);
        var own = Inherited(present, node.OwnSite, _self, IsThere, state.Synchronous)
            ?? First(present, node.OwnSite, _self, IsThere, state.SuspendedNodes.ContainsKey, isVoter, state.LastLeader?.Node);
        if (!own.IsSameAs(present))
        {
            await SetAsync(own, cancellationToken);
        }

        return own;

        bool IsThere(string name) => voters?.Contains(name, StringComparer.Ordinal) ?? node.IsHealthy(name) != false;
    }

    /// <summary>
    /// Sets the initial list of a node whose data replaces the cluster's, as after a restore, and returns the policy to record. That data
    /// has a standby's configuration. Its server is stopped, so its present list is unknown. All other nodes count as available, because
    /// they are about to be reinitialized from it.
    /// </summary>
    public async Task<SynchronousPolicyRecord> PrepareReplacementAsync(
        PostgresStatus server, ClusterState state, CancellationToken cancellationToken)
    {
        var own = Inherited(SynchronousList.None, node.OwnSite, _self, _ => true, state.Synchronous)
            ?? First(SynchronousList.None, node.OwnSite, _self, _ => true, state.SuspendedNodes.ContainsKey, isVoter, null);
        if (!_writing.IsCompleted)
        {
            throw StillWriting();
        }

        await SetAsync(own, cancellationToken);
        return own.Of(_self.Name, server.Timeline).Before(state.Synchronous?.EndedAt(WalPosition.Of(server)));
    }

    /// <summary>
    /// In manual mode, the list for a standby whose own list is unusable; null if it keeps its own. Some tools set the list only on the
    /// primary, and a base backup copies the primary's list, which may name too few nodes other than this one.
    /// </summary>
    internal static SynchronousList? Inherited(
        SynchronousList present, ClusterConfig config, NodeConfig self, Func<string, bool> isThere, SynchronousPolicyRecord? recorded)
    {
        string[] names = [.. config.Nodes.Select(n => n.Name)];
        var listed = recorded?.Members(names) ?? [];
        string[] others = [.. config.Nodes.Where(n => n.Name != self.Name && IsEligible(n)).Select(n => n.Name)];
        var isTooShort = present.Of(self.Name, 0).Members(names).Count < present.Count;
        if (config.Synchronous.Mode != SynchronousMode.Manual)
        {
            return null;
        }

        // The list names fewer other nodes than a commit waits for. The count stays, and all eligible nodes are listed.
        if (isTooShort && others.Length >= present.Count)
        {
            return new(SynchronousMethod.Any, present.Count, others);
        }

        // This standby has no list, but the last primary had one. Its count is taken over if enough standbys are expected.
        if (present.Count == 0 && recorded is { Count: > 0 and var count } && others.Count(IsExpected) >= count)
        {
            return new(SynchronousMethod.Any, count, others);
        }

        return null;

        // The operator's list may name a node that the agents would not choose, such as one with no_failover.
        bool IsEligible(NodeConfig node) => node.MayBeSynchronous || (listed.Contains(node.Name) && !node.Cascades);

        // An inherited list must not make commits wait for the lost leader. A standby that only missed the vote is still expected.
        bool IsExpected(string node) => node != recorded!.Primary || isThere(node);
    }

    /// <summary>
    /// The initial list of a new leader. The last leader, which has yet to rejoin, is included only if there are too few other standbys.
    /// </summary>
    internal static SynchronousList First(
        SynchronousList present, ClusterConfig config, NodeConfig self, Func<string, bool> isThere, Func<string, bool> isSuspended,
        Func<string, bool> isVoter, string? lastLeader)
    {
        if (config.Synchronous.Mode == SynchronousMode.Manual)
        {
            return present;
        }

        var withoutLastLeader = With(n => n.Name != lastLeader && isThere(n.Name));
        return withoutLastLeader.Count >= config.Synchronous.Standbys ? withoutLastLeader : With(n => isThere(n.Name));

        // If commits must wait for a node that did not vote, any other node is more likely to respond than the lost leader. That leader
        // gets the lowest weight and no priority below, and does not count as a Voter.
        bool IsLost(NodeConfig node) => node.Name == lastLeader && !isThere(node.Name);

        // No standby has been observed yet. So the rule is told that each node has been either healthy or absent for ever.
        SynchronousList With(Func<NodeConfig, bool> isAvailable) => SynchronousPolicyRule.Choose(
            config.Synchronous, self.FailureDomain,
            [.. config.Nodes.Where(n => n.Name != self.Name).Select(n => new SynchronousStandby(
                n.Name, n.FailureDomain, Weight: IsLost(n) ? int.MinValue : n.Weight, MayLead: n.MayBeSynchronous,
                HealthyFor: isAvailable(n) ? TimeSpan.MaxValue : null,
                AbsentFor: isAvailable(n) ? null : TimeSpan.MaxValue, Absence: TimeSpan.Zero)
            {
                IsSuspended = isSuspended(n.Name),
                IsVoter = isVoter(n.Name) && !IsLost(n),
                Priority = IsLost(n) ? 0 : n.SyncPriority,
            })],
            SynchronousList.None, config.Roles.Voters - 1);
    }

    private PgClusterException StillWriting() =>
        new(Reason.StepTimeout, $"a change of synchronous_standby_names on {_self.Name} has not finished; the server or its disk is slow");

    /// <summary>A write that fails may still have changed the file, and then takes effect at a later reload.</summary>
    private async Task SetAsync(SynchronousList list, CancellationToken cancellationToken)
    {
        _written = null;
        await node.Server.Settings.SetSynchronousStandbysAsync(list.Text, cancellationToken);
        _written = list.Text;
    }

    private async Task WriteAsync(SynchronousList list, string why, CancellationToken cancellationToken)
    {
        var began = time.GetUtcNow();
        var clock = time.GetTimestamp();
        await SetAsync(list, cancellationToken);

        // The rule may write the present list again to undo an unfinished change. That is no change for the history.
        if (list.Text != _seen.Names)
        {
            await RecordAsync(list, why, began, time.GetElapsedTime(clock), cancellationToken);
        }
    }

    private async Task RecordAsync(
        SynchronousList list, string why, DateTimeOffset began, TimeSpan took, CancellationToken cancellationToken)
    {
        var isShort = list.Count < node.Config.Synchronous.Standbys && node.Config.Synchronous.Mode == SynchronousMode.Availability;
        if (isShort)
        {
            LogShort(_self.Name, why);
        }
        else
        {
            LogChanged(_self.Name, why);
        }

        var report = new OperationReport
        {
            Id = Guid.CreateVersion7(began).ToString("n"),
            Kind = OperationKinds.Synchronous,
            Cluster = node.Config.Name,
            Outcome = OperationOutcome.Succeeded,
            OldPrimary = _self.Name,
            NewPrimary = _self.Name,
            Timeline = _seen.Timeline,
            Why = why,
            Actor = $"agent of {_self.Name}",
            StartedAt = began,
            DurationSeconds = took.TotalSeconds,
            Steps = [new StepReport(isShort ? StepNames.Degrade : "change", StepPhase.Run, _self.Name, 0, took.TotalSeconds, true, why)],
        };
        await OperationHistory.AddAsync(node.Store, report, cancellationToken);
    }

    [LoggerMessage(2140, LogLevel.Warning, "{Node} has too few synchronous standbys: {Why}")]
    private partial void LogShort(string node, string why);

    [LoggerMessage(2141, LogLevel.Information, "Changed synchronous_standby_names on {Node}: {Why}")]
    private partial void LogChanged(string node, string why);
}
