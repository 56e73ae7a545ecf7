using Microsoft.Extensions.Logging;
using PgCluster.Engine.Rules;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Agent;

/// <summary>The only path to the leader lease. It also maintains the <see cref="ClusterRecord"/>, which a new term may change.</summary>
internal sealed partial class LeaseAcquisition(NodeContext node, NodeStepDown stepDown, NodeVoter voter)
{
    /// <summary>Adds the facts that apply to every claim, and asks <see cref="LeaseAdmission"/>. Call it with the gate.</summary>
    public async Task<LeaseAdmission> AdmitAsync(LeaseRequest request, CancellationToken cancellationToken)
    {
        var state = request.State;
        node.ApplyPolicy(state.Policy);
        node.Promises.Observe(state);
        var admission = new LeaseAdmission(request, new()
        {
            ReplacedPrimary = await FindReplacedPrimaryAsync(state, cancellationToken),
            WatchdogFault = await node.Guard.FindFaultAsync(node.Lease.Enforced ? request.Server.PostmasterPid : 0, cancellationToken),
            IsSteppingDown = !stepDown.Unfinished.IsCompleted,
            ExpiredHeartbeat = state.Leader is { } leader
                && node.Silence.UntilExpired(leader, state.LastLeader, state.Heartbeat) == TimeSpan.Zero ? state.Heartbeat : null,
            RecordsAreOutdated = node.Records.IsOutdated,
            IsPromised = node.Promises.IsPromised,
        });
        if (admission is { Refusal: { } refusal, AwaitsFindings: false })
        {
            node.LogOnce(LogRefused, refusal.Message);
        }

        return admission;
    }

    /// <inheritdoc cref="LeaderLease.TakeAsync"/>
    public async Task<bool> TakeAsync(
        LeaseAdmission admission, LastLeader begins, IReadOnlyList<StoreOperation> operations, EarlyLease? early,
        CancellationToken cancellationToken)
    {
        var state = admission.Request.State;
        var policy = PolicyRule.ForNewTerm(
            state.Policy, node.FilePolicy, state.LastLeader?.Node == node.Self.Name ? state.LastLeader.FilePolicy : null);
        var obsolete = state.ObsoleteKeys.Except([StoreKeys.LastLeader, .. operations.Select(operation => operation.Key)]);
        var isTaken = await node.Lease.TakeAsync(
            admission, begins with { FilePolicy = node.FilePolicy },
            [.. operations, .. Record(state, admission.Request.Server, policy), .. obsolete.Select(key => new StoreOperation.Delete(key))],
            early, cancellationToken);
        if (isTaken && node.Lease.Term is { } term)
        {
            node.Notes.Update(note => note with { Term = new(node.Self.Name, begins.Timeline, term), Others = node.Others });
        }

        node.ApplyPolicy(isTaken ? policy : state.Policy);
        return isTaken;
    }

    /// <summary>In each round of the leader: records the options on which all files agree, and restores a missing record.</summary>
    public async Task UpdateRecordAsync(ClusterState state, PostgresStatus server, CancellationToken cancellationToken)
    {
        var policy = state.Policy ?? node.Policy ?? node.FilePolicy;
        if (ClusterPolicy.Differences(node.FilePolicy, policy).Any())
        {
            var reports = await node.Store.GetReportsAsync(cancellationToken);
            policy = PolicyRule.AfterAgreement(
                policy, node.FilePolicy, [.. node.Others.Select(name => reports.FirstOrDefault(r => r.Name == name)?.FilePolicy)]);
        }

        if (!state.IsReleased && Record(state, server, policy) is [var write] && node.Lease.Holding is { } holding
            && (await node.Store.CommitAsync([holding, state.Unchanged(StoreKeys.Cluster)], [write], cancellationToken)).Succeeded)
        {
            node.ApplyPolicy(policy);
        }
    }

    /// <summary>A restore holds no election, so nothing else detects a primary that its agent and watchdog have failed to stop.</summary>
    private async Task<string?> FindReplacedPrimaryAsync(ClusterState state, CancellationToken cancellationToken)
    {
        if (state is not { Restore: { } restore, LastLeader: { Left: null } last } || !restore.IsPending(last)
            || last.Node == node.Self.Name)
        {
            return null;
        }

        var timeout = node.Config.Failover.HealthCheckTimeout;
        return await voter.RunsAsPrimaryAsync(last.Node, cancellationToken)
            ? $"PostgreSQL on {last.Node} still runs with the data from before the restore; stop it"
            : restore.HadLeader == true && last.MayStillRun
                && !RestoreRule.ProvesFenced(await node.FindServerAsync(last.Node, timeout, cancellationToken))
                ? $"{last.Node} has no watchdog and has not confirmed its shutdown; "
                    + "stop its server and make sure that its agent responds, or power it off and restore again"
            : null;
    }

    /// <summary>The write that creates or updates the record; none if it is current.</summary>
    private StoreOperation[] Record(ClusterState state, PostgresStatus server, IReadOnlyDictionary<string, string> policy)
    {
        if (server.SystemIdentifier is not { } system)
        {
            return [];
        }

        var known = state.Cluster ?? node.Cluster ?? new(system, node.Config.Name, node.Time.GetUtcNow(), $"agent of {node.Self.Name}");
        var record = known with
        {
            Incarnation = known.Incarnation ?? (1 + state.Replacements.Count),
            MajorVersion = PostgresVersions.MajorOf(server.ServerVersion) ?? known.MajorVersion,
            Policy = policy,
        };
        var isStored = record == state.Cluster && state.ObsoleteKeys.Count == 0;
        return isStored || known.IsForeign(system) ? [] : [new StoreOperation.Put(StoreKeys.Cluster, record.ToJson())];
    }

    [LoggerMessage(2114, LogLevel.Warning, "{Refusal}")]
    private static partial void LogRefused(ILogger logger, string refusal);
}
