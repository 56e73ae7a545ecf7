using System.Collections.Concurrent;
using System.Globalization;
using PgCluster.Engine.Operations;

namespace PgCluster.Engine.Managers.Patroni;

/// <summary>Patroni manages the cluster. This class owns the transport, the probe and the servers that it opens.</summary>
internal sealed class PatroniManager(
    ClusterConfig config, IPatroniTransport transport, IServerProbe probe, Func<NodeConfig, IRemoteServer> open, TimeProvider time)
    : IAgentlessManager
{
    private readonly ConcurrentDictionary<string, Lazy<PatroniServer>> _servers = new(StringComparer.Ordinal);

    public ClusterManager Kind => ClusterManager.Patroni;

    public string PromotionDiagnosis => $"patronictl list {config.Name}";

    internal PatroniApi Api { get; } = new(transport, config, time);

    internal IServerProbe Probe => probe;

    public ICommonNodeAgent ServerOf(string node) => Member(node);

    public Task RefreshAsync(IClusterStore store, CancellationToken cancellationToken) =>
        MirrorOf(store).RefreshAsync(null, cancellationToken);

    public Task TrackAsync(IClusterStore store, Action<string> warn, CancellationToken cancellationToken) =>
        MirrorOf(store).TrackAsync(warn, cancellationToken);

    public Task<IReadOnlyList<OperationReport>> ReadHistoryAsync(CancellationToken cancellationToken) =>
        Api.ReadHistoryAsync(cancellationToken);

    public PreflightCheck Advise(PreflightCheck check) => PatroniCheckup.Advise(check, config.Name);

    public async Task<IReadOnlyList<NodeObservation>> ObserveNodesAsync(ClusterScope cluster, CancellationToken cancellationToken)
    {
        var observer = new ClusterObserver(cluster);
        var asking = Task.WhenAll(config.Nodes.Select(n => PatroniServer.TryAsync(Member(n.Name).GetStatusAsync(cancellationToken))));
        var (members, error) = await PatroniServer.TryAsync(Api.ReadClusterAsync(null, cancellationToken));
        PatroniSettings? settings = null;
        if (members is not null)
        {
            (settings, error) = await PatroniServer.TryAsync(Api.ReadSettingsAsync(cancellationToken));
        }

        var answers = config.Nodes.Zip(await asking, (node, answer) => (Node: node, Report: answer.Result, Error: answer.Error ?? ""))
            .ToArray();
        (NodeConfig, NodeReport?, string)[] reports = [.. answers.Select(a => (a.Node, Complete(a.Report), a.Error))];
        var nodes = observer.Combine(
            reports, await observer.SuspendedAsync(cancellationToken), await observer.FindAheadAsync(reports, cancellationToken));
        if (nodes.FirstOrDefault(n => n.IsRunningPrimary && n.Name == members?.Leader?.Name) is { } primary)
        {
            await MirrorOf(cluster.Store).PublishAsync(config.Node(primary.Name), cancellationToken);
        }

        return [.. nodes.Select(n => n with { Node = n.Node with { AgentVersion = null } })];

        // Adds the facts of the whole cluster to a member's report. Patroni copies its permanent logical slots to the standbys, so they
        // count as synchronized.
        NodeReport? Complete(NodeReport? report) => report is { Manager: PatroniReport own, Postgres: var server }
            ? report with
            {
                Manager = own with { Cluster = members, Settings = settings, ClusterError = error },
                Postgres = (own.SqlError is null ? server : WithUpstream(report)) with
                {
                    Slots = [.. server.Slots.Select(s => settings?.LogicalSlots.Contains(s.Name) == true ? s with { Synced = true } : s)],
                },
            }
            : report;

        // Patroni does not report a standby's upstream, but it does report each server's standbys.
        PostgresStatus WithUpstream(NodeReport report)
        {
            if (report.Postgres is not { Role: NodeRole.Standby, State: NodeState.Running or NodeState.NotStreaming })
            {
                return report.Postgres;
            }

            var upstream = answers
                .Where(a => a.Report is not null && a.Report.Postgres.Standbys.Any(s => s.Name == report.Name && s.State == "streaming"))
                .Select(a => a.Node)
                .FirstOrDefault();
            if (upstream is null)
            {
                return report.Postgres;
            }

            return report.Postgres with
            {
                State = NodeState.Running,
                UpstreamAddress = string.Create(CultureInfo.InvariantCulture, $"{upstream.Host}:{upstream.Port}"),
            };
        }
    }

    public string? LeaderOf(ClusterView view) => view.Patroni?.Primary;

    public OperationPlan AssessFailover(ClusterView view, FailoverRequest request, FailoverConfig options) =>
        PatroniFailoverChecks.Assess(view, request, options);

    public FailoverOperation CreateFailover(ClusterScope cluster, FailoverRequest request) => new PatroniFailover(cluster, request, this);

    public IEnumerable<QuietCheck> QuietChecks => [new("PatroniTls"), new("SqlAccess") { DependsOn = "PatroniAnswers" }];

    public IEnumerable<PreflightCheck> Check(CheckupFacts facts) => PatroniCheckup.Run(facts);

    public IEnumerable<PreflightCheck> CheckRepair(ClusterView view, string node) => [];

    /// <summary>Patroni learns of a change in its next loop. Until then it could not promote the node.</summary>
    public string? WhyNotReady(ClusterView view, NodeObservation node)
    {
        // Neither the member nor its server responds. ReadinessRule reports that.
        if (node.Patroni is not { } report)
        {
            return null;
        }

        if (report.Error is { } error)
        {
            return error;
        }

        if (report is not { Cluster: { } cluster, Settings: { } settings })
        {
            return report.ClusterError;
        }

        if (cluster.Of(node.Name) is not { State: "running" or "streaming" } member)
        {
            return "Patroni does not list it as running yet";
        }

        // A member without these tags could be a synchronous standby, so it is ready only once Patroni has chosen one.
        var mayBeSynchronous = member.Tags is { NoFailover: null, NoSync: null, ReplicateFrom: null };
        var awaitsChoice = settings.IsSynchronous && cluster.Members.Count > 1 && !cluster.Members.Any(m => m.IsSynchronous);
        return mayBeSynchronous && awaitsChoice ? "Patroni has no synchronous standby yet" : null;
    }

    public Task UntilSuspendedAsync(ClusterScope cluster, ClusterSuspension suspension, CancellationToken cancellationToken) =>
        throw Kind.Unsupported("maintenance mode", config.Name, Kind.HowTo(ManagerTask.Suspend, config.Name));

    public Task<ClusterSuspension?> ResumeAsync(
        ClusterScope cluster, Func<Task<ClusterSuspension?>> end, CancellationToken cancellationToken) =>
        throw Kind.Unsupported("maintenance mode", config.Name, Kind.HowTo(ManagerTask.Resume, config.Name));

    public ManagerStep? SuspendNodeStep(ClusterScope cluster, string node) => null;

    public async ValueTask DisposeAsync()
    {
        transport.Dispose();
        await probe.DisposeAsync();
        foreach (var server in _servers.Values)
        {
            await server.Value.Sql.DisposeAsync();
        }
    }

    internal PatroniMirror MirrorOf(IClusterStore store) => new(Api, probe, config, store, time);

    internal PatroniServer Member(string name)
    {
        var node = config.Node(name);
        return _servers.GetOrAdd(name, _ => new(() => new(node, open(node), Api, config, time))).Value;
    }
}
