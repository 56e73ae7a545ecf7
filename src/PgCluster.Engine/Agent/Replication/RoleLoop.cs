using Microsoft.Extensions.Logging;
using PgCluster.Engine.Health;
using PgCluster.Engine.Ports;
using PgCluster.Engine.Rules;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Agent;

/// <summary>
/// The role loop of a leader: gives every member the role that <see cref="RolePlanner"/> decides, on record in one transaction that only
/// the leader can do. <see cref="SynchronousPolicyRule"/> then names the voters, make before break. It works beside the agent's looks and
/// reads the store only when a round is due, so that no look waits for it.
/// </summary>
/// <remarks>
/// A node is online when the observers agree that it is healthy and it streams from this leader. A takeover changes nothing at once: who
/// had a role is given <see cref="DownAfter"/> to find the new leader.
/// </remarks>
/// <param name="watch">The roles on record.</param>
/// <param name="hook">What is run after every round; null for nothing.</param>
internal sealed partial class RoleLoop(NodeContext node, RoleWatch watch, IRoleHook? hook) : IDisposable
{
    private readonly NodeContext _node = node;
    private readonly IRoleHook? _hook = hook;
    private readonly ILogger _logger = node.Logger;
    private readonly SemaphoreSlim _one = new(1, 1);
    private readonly Dictionary<string, Liveness> _online = new(StringComparer.Ordinal);
    private string? _term;
    private RoleRounds _rounds = RoleRounds.None;
    private IReadOnlyList<string> _warned = [];
    private Task _hooked = Task.CompletedTask;
    private RolePlan? _last;
    private CancellationToken _end;

    /// <summary>How long a node has to be away, or to stream from nobody, until its role goes to another.</summary>
    private TimeSpan DownAfter => _node.Config.Failover.FollowTimeout / 3;

    /// <summary>The caller's monotonic clock.</summary>
    private TimeSpan Now => _node.Time.GetElapsedTime(0);

    /// <summary>Works until <paramref name="cancellationToken"/> ends it.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        _end = cancellationToken;
        try
        {
            await LoopAsync(cancellationToken);
        }
        finally
        {
            await _hooked.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task LoopAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            try
            {
                await LookAsync(cancellationToken);
            }
            catch (PgClusterException e)
            {
                _node.LogFailure(e);
            }
#pragma warning disable CA1031 // A defect in one round must not leave the cluster without a role loop: the next round may do better.
            catch (Exception e) when (!cancellationToken.IsCancellationRequested)
#pragma warning restore CA1031
            {
                NodeLog.Defect(_node.Logger, e);
            }

            await Task.Delay(_node.Time.OnBeat(_node.Config.Agent.ProbeInterval), _node.Time, cancellationToken);
        }
    }

    /// <summary>See <see cref="INodeAgent.AdjustRolesAsync"/>.</summary>
    public async Task<RolePlan> AdjustAsync(RoleAdjustmentRequest asked, CancellationToken cancellationToken)
    {
        var request = RoleTargets.Of(_node.Config, asked.MaxSteps == 0 ? RoleRounds.MostSteps : asked.MaxSteps)
            ?? throw new PgClusterException(
                Reason.InvalidConfiguration,
                "replication roles are not managed while synchronous.mode is manual; "
                + "set synchronous.mode to availability, protection or performance");
        await _one.WaitAsync(cancellationToken);
        try
        {
            var status = Leading
                ?? throw new PgClusterException(
                    Reason.PlanStale,
                    $"only the leader adjusts replication roles, and {_node.Self.Name} is not the leader or its PostgreSQL is not running")
                {
                    Target = _node.Self.Name
                };
            var members = await ObserveAsync(status, cancellationToken);
            var plan = await AdjustAsync(status, members, request, asked, cancellationToken);
            if (!asked.PlanOnly)
            {
                Tell(plan);
            }

            return plan;
        }
        finally
        {
            _one.Release();
        }
    }

    public void Dispose() => _one.Dispose();

    /// <summary>Takes in how the members are, and adjusts their roles when a round is due.</summary>
    private async Task LookAsync(CancellationToken cancellationToken)
    {
        if (RoleTargets.Of(_node.Config, RoleRounds.MostSteps) is not { } request)
        {
            return;
        }

        await _one.WaitAsync(cancellationToken);
        try
        {
            if (Leading is not { } status)
            {
                // Nobody streams from a server that restarts: how long a node has been away counts anew.
                _term = null;
                return;
            }

            var members = await ObserveAsync(status, cancellationToken);
            if (!_rounds.IsDue(members, Now, _node.Config.Roles.AdjustmentInterval))
            {
                return;
            }

            var plan = await AdjustAsync(
                status, members, request, new RoleAdjustmentRequest { Actor = $"agent of {_node.Self.Name}" }, cancellationToken);
            _rounds = RoleRounds.After(members, Now);
            Tell(plan);
            if (!plan.Warnings.SequenceEqual(_warned))
            {
                _warned = plan.Warnings;
                foreach (var warning in plan.Warnings)
                {
                    LogWarning(warning);
                }
            }
        }
        finally
        {
            _one.Release();
        }
    }

    /// <summary>The server of this node while it leads with it; null otherwise.</summary>
    private PostgresStatus? Leading =>
        _node is { Lease.IsHeld: true, Intent.StoppedFor: null, Status: { Role: NodeRole.Primary, State: NodeState.Running } status }
            ? status
            : null;

    /// <summary>The members as they are now, with the roles on record where anybody has put some there.</summary>
    private async Task<IReadOnlyList<RoleMember>> ObserveAsync(PostgresStatus status, CancellationToken cancellationToken)
    {
        var term = _node.Lease.Term;
        if (_term != term)
        {
            // What is at hand may be older than the leadership, or not there yet: whoever has a role on record must not be taken for one
            // that has yet to come.
            watch.Last = await _node.Store.GetRolesAsync(cancellationToken);
            _online.Clear();
            (_term, _rounds) = (term, RoleRounds.None);
        }

        var (record, now) = (watch.Last, Now);
        return [.. _node.Config.Nodes.Select(n =>
        {
            var (role, suspension) = (RoleOf(n.Name, record, status), _node.SuspendedNodes.GetValueOrDefault(n.Name));
            var verdict = Judge(n.Name, status);
            var liveness = _online.GetValueOrDefault(n.Name) ?? new Liveness(role != MemberRole.Spare || verdict == HealthState.Healthy);
            liveness = _online[n.Name] = liveness.Next(verdict, now, DownAfter, SynchronousPolicyRule.Settled);
            return new RoleMember
            {
                Name = n.Name,
                Role = role,
                IsPrimary = n.Name == _node.Self.Name,
                FailureDomain = n.FailureDomain,
                Weight = n.Weight,
                IsOnline = n.Name == _node.Self.Name || liveness.IsOnline,
                NoFailover = n.NoFailover,
                Suspended = suspension?.ToString(),
                HandsOver = suspension?.HandsOver == true,
            };
        })];
    }

    private HealthState Judge(string node, PostgresStatus status) => _node.IsHealthy(node) switch
    {
        null => HealthState.Unknown,
        true when Streams(node, status) => HealthState.Healthy,
        _ => HealthState.Unhealthy,
    };

    /// <summary>The role on record; before there is a record, the one that a node has come to have.</summary>
    private MemberRole RoleOf(string node, RoleRecord? record, PostgresStatus status) =>
        record is not null ? record.Of(node)
        : node == _node.Self.Name || SynchronousList.Parse(status.SynchronousStandbyNames).Names(node) ? MemberRole.Voter
        : Streams(node, status) ? MemberRole.StandBy
        : MemberRole.Spare;

    private static bool Streams(string node, PostgresStatus status) => status.Standbys.Any(s => s.Name == node && s.State == "streaming");

    /// <summary>One round: decides, and puts what was decided on record with its entry in the history.</summary>
    /// <exception cref="PgClusterException">
    /// <see cref="Reason.PlanStale"/>: this node does not lead any more, or somebody else has changed the roles; nothing was done.
    /// </exception>
    private async Task<RolePlan> AdjustAsync(
        PostgresStatus status, IReadOnlyList<RoleMember> members, RoleRequest request, RoleAdjustmentRequest asked,
        CancellationToken cancellationToken)
    {
        var (began, clock) = (_node.Time.GetUtcNow(), _node.Time.GetTimestamp());
        var entry = await _node.Store.GetAsync(StoreKeys.Roles, cancellationToken);
        var recorded = RoleRecord.FromJson(entry?.Value);
        var plan = RolePlanner.Balance([.. members.Select(m => m with { Role = RoleOf(m.Name, recorded, status) })], request);
        var record = new RoleRecord(_node.Self.Name, plan.Members.ToDictionary(m => m.Node, m => m.After, StringComparer.Ordinal), began);
        if (asked.PlanOnly || recorded?.Says(record.Primary, record.Roles) == true)
        {
            return plan;
        }

        var commit = _node.Lease.Holding is { } holding
            ? await _node.Store.CommitAsync(
                [holding, StoreCondition.Unchanged(StoreKeys.Roles, entry)],
                [
                    new StoreOperation.Put(StoreKeys.Roles, record.ToJson()),
                    .. plan.Changes.Count == 0 ? (StoreOperation[])[] : [Entry(plan, asked, began, _node.Time.GetElapsedTime(clock))],
                ],
                cancellationToken)
            : null;
        if (commit is not { Succeeded: true })
        {
            throw new PgClusterException(
                Reason.PlanStale,
                $"the replication roles were not changed: {_node.Self.Name} is no longer the leader, or a failover is in progress")
            {
                Target = _node.Self.Name
            };
        }

        watch.Last = record;
        await OperationHistory.TrimAsync(_node.Store, cancellationToken);
        foreach (var change in plan.Changes)
        {
            LogChanged(change.Node, change.From, change.To, change.Why);
        }

        // The list of synchronous standbys follows.
        _node.Wake();
        return plan;
    }

    /// <summary>
    /// Runs the hook after a round, and does not wait for it: whatever it does, the next round comes in time. Of the rounds that come while
    /// it runs it is told the last.
    /// </summary>
    private void Tell(RolePlan plan)
    {
        if (_hook is { } hook)
        {
            var before = _hooked;
            Volatile.Write(ref _last, plan);
            _hooked = Task.Run(() => AfterAsync(hook, before), CancellationToken.None);
        }

        async Task AfterAsync(IRoleHook hook, Task before)
        {
            await before.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (ReferenceEquals(Volatile.Read(ref _last), plan))
            {
                await RunAsync(hook, plan, _end);
            }
        }
    }

    private async Task RunAsync(IRoleHook hook, RolePlan plan, CancellationToken cancellationToken)
    {
        try
        {
            await hook.RunAsync(plan, cancellationToken);
        }
        catch (PgClusterException e)
        {
            LogHookFailed(e.Message);
        }
#pragma warning disable CA1031 // Whatever becomes of the hook, the roles go on.
        catch (Exception e) when (!cancellationToken.IsCancellationRequested)
#pragma warning restore CA1031
        {
            NodeLog.Defect(_node.Logger, e);
        }
    }

    private StoreOperation.Put Entry(RolePlan plan, RoleAdjustmentRequest asked, DateTimeOffset began, TimeSpan took)
    {
        var report = new OperationReport
        {
            Id = Guid.CreateVersion7(began).ToString("n"),
            Kind = OperationKinds.Role,
            Cluster = _node.Config.Name,
            Outcome = OperationOutcome.Succeeded,
            OldPrimary = plan.Primary,
            NewPrimary = plan.Primary,
            Node = string.Join(',', plan.Changes.Select(c => c.Node)),
            Timeline = _node.Status?.Timeline ?? 0,
            Why = asked.Why.Length > 0 ? asked.Why : string.Join("; ", plan.Changes.Select(c => c.Why)),
            Actor = asked.Actor,
            Certificate = asked.Certificate ?? _node.Store.Author,
            StartedAt = began,
            DurationSeconds = took.TotalSeconds,
            Steps =
            [
                .. plan.Changes.Select(c => new StepReport(
                    c.Degrades ? "degrade" : "assign", StepPhase.Run, c.Node, 0, took.TotalSeconds, true, $"{c.From} -> {c.To}: {c.Why}"))
            ],
        };
        return new StoreOperation.Put(StoreKeys.History + report.Id, OperationHistory.ToJson(report));
    }

    [LoggerMessage(2150, LogLevel.Information, "Changed the replication role of {Node} from {From} to {To}: {Why}")]
    private partial void LogChanged(string node, MemberRole from, MemberRole to, string why);

    [LoggerMessage(2151, LogLevel.Warning, "The replication roles do not match the configuration: {Why}")]
    private partial void LogWarning(string why);

    [LoggerMessage(2152, LogLevel.Warning, "The role hook failed: {Error}")]
    private partial void LogHookFailed(string error);
}

/// <summary>What an operator has run after every round of the role loop, so that something else can follow the roles.</summary>
internal interface IRoleHook
{
    /// <summary>Runs it to its end, or until its time is over.</summary>
    /// <param name="plan">The round: who has which role now, and what was changed.</param>
    /// <exception cref="PgClusterException">It could not be run, failed, or took too long.</exception>
    Task RunAsync(RolePlan plan, CancellationToken cancellationToken);
}

/// <summary>
/// When roles are adjusted: once in an interval, and at once when the members are others than the last round saw: another primary, one that
/// came, left, failed, is well again or was barred.
/// </summary>
/// <remarks>
/// A round is bounded in steps, and what it leaves over is for the next interval: roles that do not come to rest cost one round in an
/// interval and no more.
/// </remarks>
/// <param name="LastAt">When the last round was, by the caller's monotonic clock; null before the first.</param>
/// <param name="Seen">The members it saw, whatever roles they had.</param>
internal sealed record RoleRounds(TimeSpan? LastAt, IReadOnlyList<RoleMember> Seen)
{
    /// <summary>Most changes of one round.</summary>
    public const int MostSteps = 20;

    /// <summary>Before the first round.</summary>
    public static RoleRounds None { get; } = new(null, []);

    /// <summary>True when a round is due.</summary>
    /// <param name="members">The members now.</param>
    /// <param name="now">The caller's monotonic clock.</param>
    /// <param name="interval">Time between two rounds.</param>
    public bool IsDue(IReadOnlyList<RoleMember> members, TimeSpan now, TimeSpan interval) =>
        LastAt is not { } last || now - last >= interval || !Seen.SequenceEqual(members.Select(Bare));

    /// <summary>After a round.</summary>
    /// <param name="members">The members it saw.</param>
    /// <param name="now">The caller's monotonic clock.</param>
    public static RoleRounds After(IReadOnlyList<RoleMember> members, TimeSpan now) => new(now, [.. members.Select(Bare)]);

    // A role that was given is no reason for another round.
    private static RoleMember Bare(RoleMember member) => member with { Role = default };
}
