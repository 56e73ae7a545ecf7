using System.Globalization;
using PgCluster.Engine.Rejoin;
using PgCluster.Engine.Topology;

namespace PgCluster.Engine.Failover;

/// <summary>Names the replication slots that a planned failover would leave behind.</summary>
internal static class SlotChecks
{
    internal static IEnumerable<PreflightCheck> Run(NodeObservation primary, NodeObservation? next, FailoverRequest request) => [Slots(primary, next, request)];

    internal static IEnumerable<PreflightCheck> Run(ClusterView view, NodeObservation primary, NodeObservation? next, FailoverRequest request) =>
        view.Nodes.Contains(primary) ? Run(primary, next, request) : [];

    private static PreflightCheck Slots(NodeObservation primary, NodeObservation? next, FailoverRequest request)
    {
        if (primary.Postgres is not { } server || LogicalSlots.LostWith(server, next?.Postgres) is not { Count: > 0 } lost)
        {
            return new("Slots", CheckStatus.Passed, "no logical slot would be lost");
        }

        return new("Slots", request.Force ? CheckStatus.Warning : CheckStatus.Failed,
            $"logical slots of {primary.Name} are not on {next?.Name ?? "a standby"} and would be lost: {WhatStaysBehind.Listed(lost)}",
            LogicalSlots.CanBeCopied(server)
                ? "wait until it has copied them, for which their consumers have to read on: Test-PgCluster says how far that is. Or drop them, or accept their loss by -Force"
                : string.Create(CultureInfo.InvariantCulture, $"drop them, or accept their loss by -Force and have their consumers begin anew: standbys copy them from PostgreSQL {LogicalSlots.FirstVersion} on"));
    }
}
