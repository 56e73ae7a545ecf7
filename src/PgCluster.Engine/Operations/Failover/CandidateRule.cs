using System.Globalization;
using PgCluster.Engine.Replication;

namespace PgCluster.Engine.Operations;

/// <summary>Decides which standbys an operator's failover can promote, and ranks them.</summary>
/// <remarks>
/// Every failover needs a running standby of this cluster that is in service, may be promoted, and replays WAL without a pause or a delay.
/// For a planned failover, the standby must also stream directly from the primary, within failover.max_lag. For a forced failover it need
/// not stream, but must be on the newest timeline. The eligible standbys are ranked by their serving faults (databases and logins that
/// would fail there), in a planned failover then by the slots that they lack, and then by <see cref="NodePreference"/>. In a forced
/// failover, the first criterion of that preference is the WAL position.
/// </remarks>
internal static class CandidateRule
{
    // Replay lag is compared in whole MiB. Under load, smaller differences are noise, and would make the run choose a different target than
    // -WhatIf did.
    private const long LagUnit = 1 << 20;

    /// <summary>Returns a verdict for every node, the best candidate first.</summary>
    /// <param name="primary">The current or the failed primary; null when unknown.</param>
    /// <param name="forced">True to judge for a forced failover, which replaces a primary that is lost.</param>
    /// <param name="maxLagBytes">The maximum replay lag of a candidate in a planned failover, in bytes.</param>
    /// <param name="site">The site of the new primary; null for the active one.</param>
    /// <param name="externalSlots">rejoin.external_slots; null for none.</param>
    public static IReadOnlyList<CandidateVerdict> Judge(
        IReadOnlyList<NodeObservation> nodes, NodeObservation? primary, bool forced, long maxLagBytes, string? site = null,
        IReadOnlyList<string>? externalSlots = null)
    {
        var elsewhere = nodes.Where(n => !IsAt(site, n.Node)).ToList();
        nodes = [.. nodes.Except(elsewhere)];

        // A forced failover accepts only standbys on the newest timeline. A node that may never be promoted does not count for that, or it
        // could exclude all the others. The commit quorum still accounts for its WAL.
        var newestTimeline = nodes.Where(n => !IsPrimary(n, primary) && !n.Node.NoFailover && n.Postgres?.ApplyDelayMs is not > 0)
            .Where(n => n.Node.Role != NodeRole.Primary).Select(n => n.Node.Timeline).DefaultIfEmpty().Max();
        var judged = nodes.Select(n => (Node: n, Objections: Objections(n, primary, forced, maxLagBytes, newestTimeline))).ToArray();

        // The node with the fewest serving faults ranks first. A node that was not tested is assumed to have as many as the primary, and
        // ranks after a tested node with the same number.
        var ranked = judged.Where(j => j.Objections.Count == 0).Select(j => j.Node)
            .OrderBy(n => (n.Serving is null ? primary : n)?.ServingFaults).ThenBy(n => n.Serving is null)
            .ThenBy(n => forced ? 0 : CountLostSlots(primary, n, externalSlots ?? []))
            .ThenBy(n => RankingKeyOf(n, forced), NodePreference.InPlaceOf(primary?.Node.FailureDomain))
            .Select((n, i) => new CandidateVerdict(n.Name, true, i + 1, [Describe(n)]));
        var rejected = judged.Where(j => j.Objections.Count > 0).OrderBy(j => j.Node.Name, StringComparer.Ordinal)
            .Select(j => new CandidateVerdict(j.Node.Name, false, 0, j.Objections));
        return
        [
            .. ranked, .. rejected,
            .. elsewhere.Select(n => new CandidateVerdict(n.Name, false, 0, [$"is at the site {n.Node.Site}, which -Site does not name"])),
        ];
    }

    /// <summary>Whether the node is at this site.</summary>
    /// <param name="site">Null for the active site.</param>
    public static bool IsAt(string? site, ClusterNode node) => site is null ? !node.IsRemote : node.Site == site;

    /// <summary>
    /// Whether the node is the current or failed primary. After a failure, <paramref name="primary"/> is the node whose address is
    /// published in etcd. It does not count as the primary if it runs as a standby, as after a failed promotion or a reverted disk.
    /// </summary>
    private static bool IsPrimary(NodeObservation node, NodeObservation? primary) =>
        node.Name == primary?.Name && !CommitQuorum.IsStandby(node.Postgres);

    /// <summary>The reasons why the node cannot be promoted, each as a phrase that follows its name; empty if it is eligible.</summary>
    private static List<string> Objections(
        NodeObservation node, NodeObservation? primary, bool forced, long maxLagBytes, int newestTimeline)
    {
        if (IsPrimary(node, primary))
        {
            return [forced ? "is the failed primary" : "is already the primary"];
        }

        if (node.Postgres is not { } server)
        {
            return [$"has an agent that does not respond: {node.Node.Evidence}"];
        }

        var objections = new List<string>();
        if (node.Node.NoFailover)
        {
            objections.Add("is marked no_failover");
        }

        if (node.Node.Suspended is { } suspended)
        {
            objections.Add($"is {suspended}");
        }

        if (node.CannotLead is { } obstacle)
        {
            objections.Add(obstacle);
        }

        if (server.Restoring)
        {
            objections.Add("is being restored (recovery.signal)");
        }

        if (node.Node.Role != NodeRole.Standby)
        {
            objections.Add($"is not a standby (its role is {node.Node.Role})");
        }

        var runs = node.Node.State == NodeState.Running || (forced && node.Node.State == NodeState.NotStreaming);
        if (!runs)
        {
            objections.Add(string.Create(CultureInfo.InvariantCulture, $"is {node.Node.State}: {node.Node.Evidence}"));
        }

        if (server.ReplayPaused)
        {
            var shortages = primary?.Postgres is { } other ? StandbyLimits.Compare(server.HotStandbyLimits, other.HotStandbyLimits) : [];
            objections.Add(
                shortages.Count == 0 ? "has paused WAL replay" : $"has paused WAL replay because it has {string.Join("; ", shortages)}");
        }

        if (!forced)
        {
            objections.AddRange(FeatureList.All.Select(feature => feature.ObjectToPromotion(node, primary)).OfType<string>());
        }

        if (server.ApplyDelayMs > 0)
        {
            objections.Add(string.Create(CultureInfo.InvariantCulture, $"has a recovery_min_apply_delay of {server.ApplyDelayMs} ms"));
        }

        if (primary?.Postgres?.SystemIdentifier is { } system && server.SystemIdentifier is { } own && own != system)
        {
            objections.Add($"belongs to another cluster (system identifier {own}; the primary has {system})");
        }

        if (forced)
        {
            if (node.Node.Timeline < newestTimeline)
            {
                objections.Add(string.Create(
                    CultureInfo.InvariantCulture,
                    $"is on timeline {node.Node.Timeline}, but another standby is on timeline {newestTimeline}"));
            }
        }
        else if (runs && node.Node.Role == NodeRole.Standby)
        {
            if (node.Node.Upstream != primary?.Name && node.Node.ReplicateFrom.Contains(node.Node.Upstream))
            {
                objections.Add($"is a cascading standby of {node.Node.Upstream} (a planned failover needs its replicate_from cleared)");
            }
            else if (node.Node is { IsRemote: true, Upstream: { } relay } && relay != primary?.Name)
            {
                objections.Add($"streams through {relay} (move to that node first)");
            }
            else if (node.Node.SyncState == SyncState.None || (node.Node.Upstream is { } upstream && upstream != primary?.Name))
            {
                objections.Add($"does not stream from the primary (upstream: {node.Node.Upstream ?? "none"})");
            }
            else if (node.Node.LagBytes is not { } lag || lag > maxLagBytes)
            {
                objections.Add(string.Create(
                    CultureInfo.InvariantCulture,
                    $"has {node.Node.LagBytes?.ToString(CultureInfo.InvariantCulture) ?? "an unknown number of"} bytes to replay "
                        + $"(failover.max_lag is {maxLagBytes} bytes)"));
            }
        }

        return objections;
    }

    /// <summary>Each of these slots would refuse the failover. A rewind, for example, leaves a standby without their earlier WAL.</summary>
    private static int CountLostSlots(NodeObservation? primary, NodeObservation candidate, IReadOnlyList<string> externalSlots)
    {
        if (primary?.Postgres is not { } server)
        {
            return 0;
        }

        var logical = LogicalSlots.LostWith(server, candidate.Postgres);
        var physical = ExternalSlots.LostWith(server, candidate.Postgres, externalSlots);
        return logical.Count + physical.Count;
    }

    private static RankingKey RankingKeyOf(NodeObservation node, bool forced) => new(node.Name, node.Node.FailureDomain, node.Node.Weight)
    {
        // While the primary runs, every candidate can still receive all WAL, so the position does not matter. The candidates of a
        // forced failover are all on the newest timeline.
        Received = forced ? node.Postgres?.Lsn ?? Lsn.Zero : Lsn.Zero,
        SyncState = node.Node.SyncState,
        LagBytes = node.Node.LagBytes / LagUnit,
    };

    private static string Describe(NodeObservation node) => string.Create(
        CultureInfo.InvariantCulture,
        $"{(node.Node.SyncState == SyncState.None ? "not streaming" : node.Node.SyncState)}, timeline {node.Node.Timeline}, "
            + $"received {node.Node.Lsn ?? "unknown"}, {node.Node.LagBytes ?? 0} bytes to replay, weight {node.Node.Weight}");
}
