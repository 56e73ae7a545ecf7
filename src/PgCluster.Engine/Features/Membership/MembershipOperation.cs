using System.Globalization;
using PgCluster.Engine.Operations;
using PgCluster.Engine.Replication;

namespace PgCluster.Engine.Features.Membership;

/// <summary>
/// The steps that adding, changing and removing a node share: write its record to etcd, and wait until the agents use it.
/// </summary>
internal abstract class MembershipOperation(ClusterScope cluster, ClusterConfig file, string name, string why, string actor)
    : ClusterOperation(cluster, why.Length > 0 ? $"{name}: {why}" : name, actor)
{
    private static readonly TimeSpan Poll = TimeSpan.FromMilliseconds(100);

    private readonly string _key = StoreKeys.Members + name;
    private StoreEntry? _before;

    // The etcd revision of this run's latest write of the member's record; 0 before the first.
    private long _writtenRevision;

    private IReadOnlyList<NodeReport> _reportsBefore = [];

    protected override string Purpose => $"{Plan.Kind} {name}";

    /// <summary>The record before this run's first write; null without a record, or before that write.</summary>
    protected MemberRecord? Before => MemberRecord.FromJson(_before?.Value);

    /// <summary>True when the leader chooses synchronous standbys.</summary>
    protected bool CommitsWait => Config.Synchronous.Mode is not (SynchronousMode.Manual or SynchronousMode.Performance);

    /// <summary>The time for the leader to replace this node as a synchronous standby.</summary>
    protected TimeSpan ToSettle => SynchronousPolicyRule.Settled + (2 * ToNotice);

    /// <summary>The time for every agent to notice a change and reload its members.</summary>
    private TimeSpan ToNotice => Config.Agent.StateTtl + (10 * Config.Agent.ProbeInterval) + ClusterMembership.LongestDrain;

    public override async Task<OperationPlan> PlanAsync(CancellationToken cancellationToken) =>
        Decide(await LookAsync(cancellationToken));

    public abstract OperationPlan Decide(MembershipFacts facts);

    protected void AgentsStep(string text, IEnumerable<NodeConfig> nodes)
    {
        string[] agents = [.. nodes.Select(n => n.Name)];
        Step("agents", text, agents, ToNotice, ct => AgentsAsync(agents, ToNotice, ct));
    }

    protected override async Task<string> LockAsync(CancellationToken cancellationToken)
    {
        var held = await base.LockAsync(cancellationToken);
        return (await Members.ReadAsync(Store, cancellationToken)).Revision == Plan.Revision
            ? held
            : throw new PgClusterException(Reason.PlanStale, "the cluster's node list changed after planning") { Target = name };
    }

    /// <summary>Holds the lock only for the write, because a base backup may take hours and must not block a failover.</summary>
    protected StepAction WriteLocked(string result, Func<MemberRecord, MemberRecord> change) => async cancellationToken =>
    {
        try
        {
            await LockAsync(cancellationToken);
            await PrepareWriteAsync(cancellationToken);
            return await WriteAsync(result, change, cancellationToken);
        }
        finally
        {
            await UnlockAsync(CancellationToken.None);
        }
    };

    /// <summary>Runs under the lock of <see cref="WriteLocked"/>, before the write.</summary>
    protected virtual Task PrepareWriteAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    protected async Task<string> WriteAsync(string result, Func<MemberRecord, MemberRecord> change, CancellationToken cancellationToken)
    {
        var entry = await Store.GetAsync(_key, cancellationToken);
        var record = change(MemberRecord.FromJson(entry?.Value) ?? new MemberRecord());
        _reportsBefore = await Store.GetReportsAsync(cancellationToken);
        var json = record.ToJsonOver(entry?.Value);
        if (_writtenRevision == 0)
        {
            _before = entry;
        }

        var commit = await Store.CommitAsync(
            [
                StoreCondition.Unchanged(_key, entry),
                new StoreCondition.CreateRevisionIs(Token.LockKey, Token.LockRevision),
            ],
            record.Removed
                ? [new StoreOperation.Put(_key, json), new StoreOperation.Delete(StoreKeys.SuspendedNodes + name)]
                : [new StoreOperation.Put(_key, json)],
            cancellationToken);
        _writtenRevision = commit.Succeeded ? commit.Revision
            : throw new PgClusterException(
                Reason.LockLost, "the caller no longer holds the cluster lock") { Target = name, IsUndoSafe = true };
        return $"{result} at revision {_writtenRevision}";
    }

    protected async Task<string> WaitUntilNotSynchronousAsync(CancellationToken cancellationToken)
    {
        while (await Store.GetSynchronousAsync(cancellationToken) is { } policy
            && policy.InForce.Any(p => p.Standbys.Contains(name, StringComparer.OrdinalIgnoreCase)))
        {
            await Task.Delay(Poll, Time, cancellationToken);
        }

        return $"{name} is not a synchronous standby";
    }

    /// <summary>Restores the record from before this run, unless another client has written it since.</summary>
    protected async Task<string> RevertAsync(CancellationToken cancellationToken)
    {
        if (_writtenRevision == 0)
        {
            return "nothing was written";
        }

        while (true)
        {
            try
            {
                return await TryRevertAsync(cancellationToken);
            }
            catch (PgClusterException e) when (IsStoreUnavailable(e))
            {
                // The outcome of the write is unknown. Check again until the undo times out.
                await Task.Delay(Poll, Time, cancellationToken);
            }
        }
    }

    /// <summary>Waits until <paramref name="missing"/> returns null. Fails with its text shortly before the step would time out.</summary>
    protected async Task UntilAsync(TimeSpan budget, Func<IReadOnlyList<NodeReport>, string?> missing, CancellationToken cancellationToken)
    {
        var began = Time.GetTimestamp();
        while (await WhatIsMissingAsync() is { } what)
        {
            if (Time.GetElapsedTime(began) > 0.9 * budget)
            {
                throw new PgClusterException(
                    Reason.StepTimeout,
                    string.Create(
                        CultureInfo.InvariantCulture, $"timed out after {0.9 * budget.TotalSeconds:0.#} s: {what}")) { Target = name };
            }

            await Task.Delay(Poll, Time, cancellationToken);
        }

        async Task<string?> WhatIsMissingAsync()
        {
            try
            {
                return missing(await Store.GetReportsAsync(cancellationToken));
            }
            catch (PgClusterException e) when (IsStoreUnavailable(e))
            {
                return e.Message;
            }
        }
    }

    private async Task<MembershipFacts> LookAsync(CancellationToken cancellationToken)
    {
        var view = await Observer.ObserveAsync(cancellationToken);
        if (!view.Store.HasQuorum)
        {
            return new MembershipFacts(file, Members.Unread, view, Initialized: false);
        }

        var members = await Members.ReadAsync(Store, cancellationToken);
        var state = await ClusterState.ReadAsync(Store, Config, cancellationToken);
        return new MembershipFacts(file, members, view, Initialized: (state[StoreKeys.Cluster] ?? state[StoreKeys.LastLeader]) is not null);
    }

    private async Task<string> AgentsAsync(string[] agents, TimeSpan budget, CancellationToken cancellationToken)
    {
        // Wait only for the agents that run, because one that is down reads the members when it starts. An agent that is loading the
        // members has no report for a moment, so the reports from before the write count too.
        var runningAgents = (await Store.GetReportsAsync(cancellationToken)).Concat(_reportsBefore).Select(r => r.Name)
            .Intersect(agents, StringComparer.Ordinal).ToArray();
        await UntilAsync(
            budget,
            reports => runningAgents
                .Except(reports.Where(r => r.MembersRevision >= _writtenRevision).Select(r => r.Name), StringComparer.Ordinal)
                .ToArray() is { Length: > 0 } missing
                ? $"the new node list is not loaded yet on {string.Join(", ", missing)}"
                : null,
            cancellationToken);
        return $"the new node list is loaded on {string.Join(", ", runningAgents)}";
    }

    private async Task<string> TryRevertAsync(CancellationToken cancellationToken)
    {
        if ((await Store.GetAsync(_key, cancellationToken))?.Value == _before?.Value)
        {
            return "reverted";
        }

        var commit = await Store.CommitAsync(
            [new StoreCondition.ModRevisionIs(_key, _writtenRevision)],
            [_before is { } before ? new StoreOperation.Put(_key, before.Value) : new StoreOperation.Delete(_key)],
            cancellationToken);
        return commit.Succeeded
            ? "reverted"
            : throw new PgClusterException(
                Reason.PlanStale, $"{_key} was not reverted because another caller has changed it since") { Target = name };
    }

    private static bool IsStoreUnavailable(PgClusterException e) => e.Reason is Reason.StoreUnavailable or Reason.NoQuorum;
}
