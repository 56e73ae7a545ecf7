using System.Globalization;
using PgCluster.Engine.Replication;

namespace PgCluster.Engine.Operations;

/// <summary>Checks that replication continues after a planned failover: slots of other programs, and synchronous commit.</summary>
internal static class SlotChecks
{
    /// <param name="next">The target; null when no node is eligible.</param>
    internal static IEnumerable<PreflightCheck> Run(
        ClusterView view, NodeObservation primary, NodeObservation? next, FailoverRequest request)
    {
        yield return Slots(primary, next, request);

        if (!view.Manager.Has(ManagerCapability.ReplicationControl) || primary.Postgres is not { } server)
        {
            yield break;
        }

        if (ExternalSlots.Undeclared(server, view.ExternalSlots) is { Count: > 0 } undeclared)
        {
            yield return Undeclared(primary.Name, undeclared);
        }

        if (next?.Postgres is not { } target)
        {
            yield break;
        }

        PreflightCheck?[] checks =
        [
            view.ExternalSlots.Count > 0 ? Declared(next.Name, ExternalSlots.LostWith(server, target, view.ExternalSlots)) : null,
            TargetSynchronousCheck.Run(
                view.SynchronousMode, server.SynchronousStandbyNames, next.Name, target.SynchronousStandbyNames,
                view.Nodes.Select(n => n.Name)),
        ];
        foreach (var check in checks.OfType<PreflightCheck>())
        {
            yield return request.Force && check.Status == CheckStatus.Failed ? check with { Status = CheckStatus.Warning } : check;
        }
    }

    /// <summary>Warns about physical slots on the primary that the agents do not copy to the standbys.</summary>
    internal static PreflightCheck Undeclared(string primary, IReadOnlyCollection<string> slots) =>
        new("UndeclaredSlots", CheckStatus.Warning,
            $"these physical slots on {primary} are not declared and would be lost in a failover: {FailoverSideEffects.Listed(slots)}",
            "add them to rejoin.external_slots on every node, or drop them if they are unused")
        { Objects = [.. slots] };

    /// <summary>Checks that a standby has a usable copy of every declared slot.</summary>
    /// <param name="lost">See <see cref="ExternalSlots.LostWith"/>.</param>
    internal static PreflightCheck Declared(string standby, IReadOnlyCollection<string> lost) => lost.Count == 0
        ? new("ExternalSlots", CheckStatus.Passed, $"{standby} retains the WAL of every external slot")
        : new("ExternalSlots", CheckStatus.Failed,
            $"{standby} does not retain all WAL that the consumers of these slots need: {FailoverSideEffects.Listed(lost)}",
            $"let the consumers catch up, and check rejoin.external_slots and max_replication_slots on {standby}; "
                + $"-Force accepts a gap in their WAL")
            { Objects = [.. lost] };

    private static PreflightCheck Slots(NodeObservation primary, NodeObservation? next, FailoverRequest request)
    {
        if (primary.Postgres is not { } server || LogicalSlots.LostWith(server, next?.Postgres) is not { Count: > 0 } lost)
        {
            return new("Slots", CheckStatus.Passed, "no logical slot would be lost");
        }

        return new("Slots", request.Force ? CheckStatus.Warning : CheckStatus.Failed,
            $"logical slots of {primary.Name} are not on {next?.Name ?? "a standby"} and would be lost: {FailoverSideEffects.Listed(lost)}",
            LogicalSlots.CanBeCopied(server)
                ? "let their consumers advance until the standby has synchronized the slots (see Test-PgCluster), "
                    + "drop the slots, or use -Force to accept their loss"
                : string.Create(
                    CultureInfo.InvariantCulture,
                    $"drop the slots, or use -Force and resynchronize their consumers afterwards; "
                        + $"standbys synchronize logical slots only in PostgreSQL {LogicalSlots.FirstVersion} and later"))
        { Objects = [.. lost] };
    }
}
