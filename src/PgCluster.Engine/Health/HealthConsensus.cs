using System.Globalization;

namespace PgCluster.Engine.Health;

/// <summary>
/// Turns what the observers wrote into a verdict on each node. An observer has a vote when it has reported within health.observer_timeout;
/// a healthy vote is a success within health.failover_timeout; a node is healthy with as many of these as the rule asks of all voters, also
/// of those that do not know the node.
/// </summary>
internal static class HealthConsensus
{
    /// <summary>How many healthy votes a node needs.</summary>
    /// <param name="rule">The rule.</param>
    /// <param name="voters">How many have a vote; with none, one is needed that nobody can give.</param>
    public static int Needed(QuorumRule rule, int voters) =>
        rule == QuorumRule.HalfOrMore ? Math.Max(1, (voters + 1) / 2) : (voters / 2) + 1;

    /// <summary>Judges.</summary>
    /// <param name="observers">The last report of each observer.</param>
    /// <param name="nodes">The nodes to judge even when nobody has a word on them.</param>
    /// <param name="config">The rule and the times.</param>
    public static ConsensusView Judge(IReadOnlyList<ObserverView> observers, IEnumerable<string> nodes, HealthConfig config)
    {
        var voters = observers.Where(o => o.AttemptAge < config.ObserverTimeout).OrderBy(o => o.Observer, StringComparer.Ordinal).ToArray();
        var present = voters.Where(o => o.AttemptAge < config.FailoverTimeout).Select(o => o.Observer).ToArray();
        var needed = Needed(config.Quorum, voters.Length);
        var all = nodes.Concat(voters.SelectMany(o => o.Report.Votes).Select(v => v.Node)).Distinct(StringComparer.Ordinal)
            .Order(StringComparer.Ordinal);
        return new ConsensusView([.. voters.Select(o => o.Observer)], present, needed, [.. all.Select(Judge)]);

        HealthVerdict Judge(string node)
        {
            var votes = voters.Select(o => Vote(o, node, config)).ToArray();
            var healthy = votes.Count(v => v.Healthy);

            // Silence is no vote against a node: whoever has just lost and found the store again would call everybody dead.
            // The votes of one observer expire at different times, so it can still be present when this vote has expired.
            var current = votes.Count(v => v.Fresh || (v.AttemptAgeSeconds is null && present.Contains(v.Observer)));
            var state = healthy >= needed ? HealthState.Healthy : current >= needed ? HealthState.Unhealthy : HealthState.Unknown;
            return new HealthVerdict(node, state, healthy, needed, votes);
        }
    }

    private static NodeVote Vote(ObserverView observer, string node, HealthConfig config)
    {
        if (observer.Report.Votes.FirstOrDefault(v => v.Node == node) is not { } vote)
        {
            return new NodeVote { Observer = observer.Observer, Evidence = "has not probed this node" };
        }

        var attempt = observer.AttemptAgeOf(vote);
        var success = observer.SuccessAgeOf(vote);
        var fresh = attempt < config.FailoverTimeout;
        return new NodeVote
        {
            Observer = observer.Observer,
            Healthy = success < config.FailoverTimeout,
            Fresh = fresh,
            AttemptAgeSeconds = attempt.TotalSeconds,
            SuccessAgeSeconds = success?.TotalSeconds,
            AgentAnswers = vote.Agent,
            PostgresAnswers = vote.Postgres,
            LatencyMs = vote.LatencyMs,
            Evidence = fresh
                ? vote.Detail
                : string.Create(CultureInfo.InvariantCulture, $"last probed {attempt.TotalSeconds:0.0} s ago"),
        };
    }
}

/// <summary>What the observers agree on at one moment.</summary>
/// <param name="Voters">Names of the observers that have looked within health.observer_timeout.</param>
/// <param name="Present">Those of them that have looked within health.failover_timeout.</param>
/// <param name="Needed">How many healthy votes make a node healthy.</param>
/// <param name="Verdicts">One for each node asked for or voted on, by name.</param>
internal sealed record ConsensusView(
    IReadOnlyList<string> Voters, IReadOnlyList<string> Present, int Needed, IReadOnlyList<HealthVerdict> Verdicts)
{
    /// <summary>True when enough voters speak at present to say anything.</summary>
    public bool HasQuorum => Voters.Count > 0 && Present.Count >= Needed;

    /// <summary>The verdict on a node; Unknown for one that nobody knows.</summary>
    public HealthVerdict Of(string node) =>
        Verdicts.FirstOrDefault(v => v.Node == node) ?? new HealthVerdict(node, HealthState.Unknown, 0, Needed, []);
}

/// <summary>What the observers agree on about one node.</summary>
/// <param name="State">
/// Healthy with enough healthy votes; Unhealthy when enough voters speak and yet it has not; Unknown when too few speak, so that nobody may
/// act on it.
/// </param>
/// <param name="HealthyVotes">Voters that saw it well within health.failover_timeout.</param>
/// <param name="Needed">How many of these make it healthy.</param>
/// <param name="Votes">Each voter's word, by name.</param>
internal sealed record HealthVerdict(string Node, HealthState State, int HealthyVotes, int Needed, IReadOnlyList<NodeVote> Votes)
{
    /// <summary>True when the quorum says that it is well.</summary>
    public bool IsHealthy => State == HealthState.Healthy;

    /// <summary>The verdict as the history shows it.</summary>
    public override string ToString() =>
        $"{Node} is {State}: {HealthyVotes} of {Votes.Count} observers report it healthy, "
            + $"{Needed} needed ({string.Join("; ", Opinions)})";

    private IEnumerable<string> Opinions => Votes.GroupBy(v => v.Healthy)
        .Select(g => $"{string.Join(", ", g.Select(v => v.Observer))}: {(g.Key ? "healthy" : g.MaxBy(v => v.Fresh)!.Evidence)}");
}
