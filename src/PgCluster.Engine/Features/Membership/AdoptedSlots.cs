using System.Globalization;
using PgCluster.Engine.Operations;
using PgCluster.Engine.Replication;

namespace PgCluster.Engine.Features.Membership;

/// <summary>
/// Finds the physical slots that the standbys of an adopted cluster have used so far. The adoption records them in the
/// <see cref="ClusterRecord"/>. The agents then replace them with PgCluster's own slots, as <see cref="FormerSlotRule"/> decides.
/// </summary>
internal static class AdoptedSlots
{
    /// <summary>The slots that standbys stream through, and the idle ones that are named after a member, as Patroni names them.</summary>
    public static IReadOnlyList<FormerSlot> Find(InitializeFacts facts)
    {
        if (!facts.Config.Rejoin.Slots)
        {
            return [];
        }

        var servers = Servers(facts);

        // A foreign slot is one that is not PgCluster's. For a cascading standby, no user is recorded, so the check below does not require
        // its slot on the primary.
        var used = servers.Where(n => n.Server.Role == NodeRole.Standby && SlotRule.HasForeignSlot(n.Server))
            .Select(n => new FormerSlot(n.Server.UpstreamSlot!, facts.Config.Node(n.Name).Cascades ? null : n.Name));
        var named = facts.Nodes.Select(n => SlotName.Of(n.Name)[SlotName.Prefix.Length..]).ToHashSet(StringComparer.Ordinal);
        var idle = servers.SelectMany(n => ExternalSlots.Of(n.Server)).GroupBy(s => s.Name)
            .Where(copies => named.Contains(copies.Key) && !copies.Any(s => s.Active))
            .Select(copies => new FormerSlot(copies.Key, null));
        return
        [
            .. used.Concat(idle).DistinctBy(s => s.Name).Where(s => !facts.Config.Rejoin.ExternalSlots.Contains(s.Name))
                .OrderBy(s => s.Name, StringComparer.Ordinal),
        ];
    }

    /// <summary>
    /// The logical slots of which a standby has the former manager's copy. The copies stay where PostgreSQL will not synchronize the slots.
    /// </summary>
    public static IReadOnlyList<string> FindCopied(InitializeFacts facts) =>
    [
        .. Servers(facts).Where(n => LogicalSlots.AreKept(facts.Config, n.Server))
            .SelectMany(n => FormerSlotRule.CopiesOn(n.Server, facts.CopiedSlots)).Distinct().Order(StringComparer.Ordinal),
    ];

    /// <summary>The adoption plan's checks of slots; empty for a cluster without physical slots.</summary>
    public static IEnumerable<PreflightCheck> Checks(InitializeFacts facts, string? primary)
    {
        if (facts.Nodes.FirstOrDefault(n => n.Name == primary)?.Survey is not { } survey)
        {
            yield break;
        }

        var former = Find(facts);
        if (former.Count > 0)
        {
            yield return Members(facts, primary!, survey, former);
        }

        string[] others =
            [.. ExternalSlots.Undeclared(survey.Server, facts.Config.Rejoin.ExternalSlots.Concat(former.Select(s => s.Name)))];
        if (others.Length > 0)
        {
            yield return SlotChecks.Undeclared(primary!, others);
        }
    }

    private static PreflightCheck Members(InitializeFacts facts, string primary, NodeSurvey survey, IReadOnlyList<FormerSlot> former)
    {
        var present = survey.Server.Slots.Select(s => s.Name).ToHashSet(StringComparer.Ordinal);
        if (former.FirstOrDefault(s => s.UsedBy is not null && !present.Contains(s.Name)) is { } absent)
        {
            return new("MemberSlots", CheckStatus.Failed,
                $"{absent.UsedBy} streams through slot {absent.Name}, which {primary} lacks, so it cannot be repointed to {primary}",
                $"on {primary}, run SELECT pg_create_physical_replication_slot('{absent.Name}', true)");
        }

        // During the change, the primary has its present slots and a new one for each standby.
        var needed = present.Union(facts.Nodes.Where(n => n.Name != primary).Select(n => SlotName.Of(n.Name)), StringComparer.Ordinal)
            .Count();
        return needed > survey.MaxReplicationSlots
            ? new("MemberSlots", CheckStatus.Failed,
                string.Create(CultureInfo.InvariantCulture,
                    $"{primary} needs {needed} slots while its standbys change slots, but max_replication_slots is "
                        + $"{survey.MaxReplicationSlots}"),
                "raise max_replication_slots and restart the server, or drop unused slots")
            : new("MemberSlots", CheckStatus.Passed,
                $"each standby moves to its {SlotName.Prefix} slot, and every node then drops "
                    + $"{string.Join(", ", former.Select(s => s.Name))}");
    }

    private static (string Name, PostgresStatus Server)[] Servers(InitializeFacts facts) =>
        [.. facts.Nodes.Where(n => n.Survey is not null).Select(n => (n.Name, n.Survey!.Server))];
}
