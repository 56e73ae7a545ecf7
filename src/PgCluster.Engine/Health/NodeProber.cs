using System.Globalization;

namespace PgCluster.Engine.Health;

/// <summary>Looks at nodes: asks agent and PostgreSQL of each at once, all within one budget, so that a dead host delays nobody.</summary>
/// <param name="peers">The way to them.</param>
/// <param name="budget">How long one look at all of them may take.</param>
internal sealed class NodeProber(IClusterPeers peers, ClusterConfig config, TimeSpan budget, TimeProvider time)
{
    /// <summary>Looks at every node of the configuration; in its order.</summary>
    public Task<IReadOnlyList<NodeProbe>> ProbeAllAsync(CancellationToken cancellationToken) => ProbeAsync(config.Nodes, cancellationToken);

    /// <summary>Looks at these nodes; in their order.</summary>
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

/// <summary>One look at one node.</summary>
/// <param name="StartedAt">Timestamp of its beginning, by the clock of who looked.</param>
/// <param name="Latency">How long it took.</param>
/// <param name="Report">What its agent answered; null when it did not.</param>
/// <param name="PostgresAnswers">True when its PostgreSQL answered, asked directly.</param>
/// <param name="Detail">What was found, in words.</param>
internal sealed record NodeProbe(string Node, long StartedAt, TimeSpan Latency, NodeReport? Report, bool PostgresAnswers, string Detail)
{
    /// <summary>
    /// True when the node is well: its PostgreSQL answers over the network and, as its agent says, accepts connections. Both, because a
    /// postmaster answers also while its server starts or hangs, and an agent also when nobody else gets through to the server.
    /// </summary>
    public bool Success => PostgresAnswers && (Accepts || IsPgcm);

    /// <summary>
    /// True when the agent is pgsql-cluster-manager's: it says nothing of PostgreSQL, which is then taken at its own word.
    /// </summary>
    public bool IsPgcm { get; init; }

    /// <summary>True when the agent answers and says that PostgreSQL accepts connections.</summary>
    public bool Accepts => Report?.Postgres is { State: NodeState.Running or NodeState.NotStreaming, SessionFault: null };
}
