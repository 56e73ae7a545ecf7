using System.Globalization;

namespace PgCluster.Engine.Health;

/// <summary>Probes each node's agent and PostgreSQL concurrently, under one timeout, so that a dead host delays no other probe.</summary>
/// <param name="budget">The timeout for probing all nodes.</param>
internal sealed class NodeProber(IClusterPeers peers, ClusterConfig config, TimeSpan budget, TimeProvider time)
{
    /// <summary>Probes every configured node. The results are in configuration order.</summary>
    public Task<IReadOnlyList<NodeProbe>> ProbeAllAsync(CancellationToken cancellationToken) => ProbeAsync(config.Nodes, cancellationToken);

    /// <summary>The results are in the order of the nodes.</summary>
    public async Task<IReadOnlyList<NodeProbe>> ProbeAsync(IEnumerable<NodeConfig> nodes, CancellationToken cancellationToken)
    {
        using var spent = new TimeLimit(budget, time, cancellationToken);
        var probes = await Task.WhenAll(nodes.Select(n => ProbeOneAsync(n, spent.Token)));
        cancellationToken.ThrowIfCancellationRequested();
        return probes;
    }

    private async Task<NodeProbe> ProbeOneAsync(NodeConfig node, CancellationToken cancellationToken)
    {
        var started = time.GetTimestamp();
        var agent = AskAgentAsync(node, cancellationToken);
        var postgres = AskPostgresAsync(node, cancellationToken);
        await Task.WhenAll(agent, postgres);
        var (report, error, isPgcm) = await agent;
        var answers = await postgres;
        var probe = new NodeProbe(node.Name, started, time.GetElapsedTime(started), report, answers, "") { IsPgcm = isPgcm };
        return probe with { Detail = Describe(node, probe, error) };
    }

    private async Task<(NodeReport? Report, string Error, bool IsPgcm)> AskAgentAsync(NodeConfig node, CancellationToken cancellationToken)
    {
        try
        {
            return (await peers.Server(node.Name).GetStatusAsync(cancellationToken).WaitAsync(cancellationToken), "", false);
        }
        catch (PgClusterException e)
        {
            return (null, e.Message, e.Reason == Reason.ForeignAgent);
        }
        catch (OperationCanceledException)
        {
            return (null, NoAnswer, false);
        }
    }

    private async Task<bool> AskPostgresAsync(NodeConfig node, CancellationToken cancellationToken)
    {
        try
        {
            return await peers.PostgresAnswersAsync(node.Host, node.Port, cancellationToken).WaitAsync(cancellationToken);
        }
        catch (OperationCanceledException)
        {
            return false;
        }
    }

    private string NoAnswer =>
        string.Create(CultureInfo.InvariantCulture, $"the agent did not respond within {budget.TotalSeconds:0.###} s");

    private static string Describe(NodeConfig node, NodeProbe probe, string error)
    {
        var parts = new List<string>();
        if (probe.Report?.Postgres is not { } server)
        {
            parts.Add(error);
        }
        else if (!probe.Accepts)
        {
            parts.Add(server.SessionFault ?? $"PostgreSQL is {server.State}: {server.Evidence}");
        }

        if (!probe.PostgresAnswers)
        {
            parts.Add(string.Create(CultureInfo.InvariantCulture, $"PostgreSQL does not respond at {node.Host}:{node.Port}"));
        }

        return parts.Count > 0 ? string.Join("; ", parts) : $"{probe.Report!.Postgres.Role}, {probe.Report.Postgres.State}";
    }
}

/// <summary>One probe of one node.</summary>
/// <param name="StartedAt">The timestamp of its start, by the prober's clock.</param>
/// <param name="Latency">How long it took.</param>
/// <param name="Report">What its agent answered; null when it did not.</param>
/// <param name="PostgresAnswers">True when its PostgreSQL answered, asked directly.</param>
/// <param name="Detail">The result as text.</param>
internal sealed record NodeProbe(string Node, long StartedAt, TimeSpan Latency, NodeReport? Report, bool PostgresAnswers, string Detail)
{
    /// <summary>
    /// True when PostgreSQL responds over the network, and its agent reports that it accepts connections. Both are needed: a postmaster
    /// responds even while its server starts or hangs, and an agent may reach a server that no other host can.
    /// </summary>
    public bool Success => PostgresAnswers && (Accepts || IsPgcm);

    /// <summary>True for an agent of pgsql-cluster-manager. It does not report on PostgreSQL, so only the direct probe counts.</summary>
    public bool IsPgcm { get; init; }

    /// <summary>True when the agent answers and says that PostgreSQL accepts connections.</summary>
    public bool Accepts => Report?.Postgres is { State: NodeState.Running or NodeState.NotStreaming, SessionFault: null };
}
