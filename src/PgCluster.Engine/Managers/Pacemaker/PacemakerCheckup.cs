using System.Globalization;
using PgCluster.Engine.Operations;

namespace PgCluster.Engine.Managers.Pacemaker;

/// <summary>Finds faults of Pacemaker and obstacles to the next failover.</summary>
internal static class PacemakerCheckup
{
    internal const string EndMaintenance = "run Resume-PgCluster, or clear maintenance-mode with crm_attribute if PgCluster did not set it";

    public static IEnumerable<QuietCheck> QuietChecks =>
    [
        .. QuietCheck.Named("PacemakerAnswers", "NoLockFile")
            .Select(check => check with { HasFacts = node => node.Pacemaker is { Error: null } }),
        .. QuietCheck.Named("StopsWithoutQuorum", "OtherMoveLeft", "MemberOnline", "NotInStandby", "NoFailures")
            .Select(check => check with { DependsOn = "PacemakerQuorum" }),
    ];

    public static IEnumerable<PreflightCheck> Run(ClusterView view)
    {
        foreach (var node in view.Nodes.Where(n => n.Pacemaker is { Error: not null }))
        {
            yield return new("PacemakerAnswers", CheckStatus.Failed, $"{node.Name}: {node.Pacemaker!.Error}",
                $"start Pacemaker on {node.Name}, or check corosync-quorumtool on that host",
                node.Pacemaker!.HasQuorum ? Reason.PacemakerUnavailable : Reason.NoQuorum);
        }

        if (view.Pacemaker is not { } pacemaker)
        {
            yield return new(
                "PacemakerQuorum", CheckStatus.Failed, "no agent can reach a Pacemaker partition with quorum",
                "restore the Pacemaker quorum first; no node is promoted without it", Reason.NoQuorum);
            yield break;
        }

        yield return new("PacemakerQuorum", CheckStatus.Passed, "Pacemaker has quorum");
        yield return pacemaker.Primary is { } primary && primary == view.Primary?.Name
            ? new("PacemakerAgrees", CheckStatus.Passed, $"Pacemaker reports {primary} as the primary of {pacemaker.Resource}")
            : new(
                "PacemakerAgrees", CheckStatus.Failed,
                $"Pacemaker reports {pacemaker.Primary ?? "no node"} as the primary, and {view.Primary?.Name ?? "no node"} runs as one",
                "check crm_mon -1 -A -f", Reason.NoPrimary);
        yield return pacemaker.Synchronous is { } synchronous
            ? new("Successor", CheckStatus.Passed, $"Pacemaker would promote {synchronous}")
            : new(
                "Successor", CheckStatus.Failed, "Pacemaker has no synchronous standby that it could promote",
                "restore a standby, and check its status attributes with crm_mon -1 -A", Reason.NoEligibleCandidate);
        yield return pacemaker.Fences
            ? new("Fencing", CheckStatus.Passed, "Pacemaker fences unreachable nodes")
            : new(
                "Fencing", CheckStatus.Warning,
                "Pacemaker does not fence unreachable nodes: fencing-enabled (stonith-enabled before Pacemaker 3.0.2) is false",
                "configure a fencing device; without one, an isolated primary may accept writes for a while");
        yield return pacemaker.InMaintenance
            ? new(
                "NotInMaintenance", CheckStatus.Warning, "Pacemaker is in maintenance mode and will not replace a failed primary",
                EndMaintenance)
            : new("NotInMaintenance", CheckStatus.Passed, "Pacemaker is not in maintenance mode");
        if (pacemaker.QuorumPolicy is "ignore" or "freeze")
        {
            yield return new(
                "StopsWithoutQuorum", CheckStatus.Warning,
                $"Pacemaker does not stop a server in a partition without quorum: no-quorum-policy is {pacemaker.QuorumPolicy}",
                "set no-quorum-policy to stop; otherwise an isolated primary keeps running alongside the new one");
        }

        foreach (var check in Moves(pacemaker).Concat(pacemaker.Members.SelectMany(m => Member(view, m))))
        {
            yield return check;
        }
    }

    /// <summary>Checks that no constraint of an earlier move restricts the primary's location.</summary>
    public static IEnumerable<PreflightCheck> Moves(PacemakerReport pacemaker)
    {
        yield return pacemaker.Moves.Count == 0
            ? new("NoMoveLeft", CheckStatus.Passed, "no constraint is left over from an earlier move of the primary")
            : new(
                "NoMoveLeft", CheckStatus.Failed,
                $"Pacemaker has constraints left over from an earlier move: {string.Join(", ", pacemaker.Moves)}",
                $"run crm_resource --clear --resource {pacemaker.Group}; these constraints restrict which node can be the primary",
                Reason.PreflightFailed);
        foreach (var other in pacemaker.OtherMoves)
        {
            yield return new(
                "OtherMoveLeft", CheckStatus.Warning, $"constraint {other.Id} is left over from an earlier move of {other.Resource}",
                $"run crm_resource --clear --resource {other.Resource}; if {other.Resource} is colocated with the primary, "
                    + "the constraint pins both");
        }
    }

    /// <summary>Whether Pacemaker would stop and start the server of a node that is to be repaired.</summary>
    public static IEnumerable<PreflightCheck> BeforeRepair(ClusterView view, string node)
    {
        if (view.Pacemaker is { InMaintenance: true })
        {
            yield return new(
                "NotInMaintenance", CheckStatus.Failed, "Pacemaker is in maintenance mode and would not stop or start the server",
                EndMaintenance, Reason.PreflightFailed);
        }

        if (view.Nodes.FirstOrDefault(n => n.Name == node)?.Node.Suspended is { } suspended)
        {
            yield return new(
                "InService", CheckStatus.Failed, $"{node} is out of service, so Pacemaker would not start its server: {suspended}",
                $"run Resume-PgClusterNode {node} first; a repair has to start the server", Reason.PreflightFailed);
        }
        else if (view.Pacemaker?.Of(node) is { InStandby: true })
        {
            yield return new(
                "InService", CheckStatus.Failed, $"{node} is in Pacemaker standby mode, so Pacemaker would not start its server",
                $"{OutOfStandby(node)}; standby mode left by an earlier repair is cleared automatically", Reason.PreflightFailed);
        }
    }

    private static string OutOfStandby(string node) =>
        $"run crm_attribute --node {node} --name standby --delete (add --lifetime reboot if it was set with that lifetime)";

    private static IEnumerable<PreflightCheck> Member(ClusterView view, PacemakerMember member)
    {
        if (!member.IsOnline)
        {
            yield return new(
                "MemberOnline", CheckStatus.Failed, $"Pacemaker reports {member.Name} as offline",
                $"check that {member.Name} is up, and start Pacemaker on it", Reason.PacemakerUnavailable);
        }

        if (member.InStandby && view.Nodes.FirstOrDefault(n => n.Name == member.Name) is not { Node.Suspended: not null })
        {
            yield return new(
                "NotInStandby", CheckStatus.Warning,
                $"{member.Name} is in Pacemaker standby mode, but was not taken out of service through PgCluster",
                OutOfStandby(member.Name));
        }

        foreach (var (action, times) in member.Failures)
        {
            yield return new("NoFailures", CheckStatus.Failed,
                $"the {action} action of the PostgreSQL resource on {member.Name} failed "
                    + $"{(times == int.MaxValue ? "until Pacemaker gave up" : times.ToString(CultureInfo.InvariantCulture) + " times")}: "
                    + $"{member.Evidence}",
                $"check the log of {member.Name}, then run Repair-PgClusterNode or crm_resource --cleanup --node {member.Name}",
                Reason.PostgresUnavailable);
        }

        if (view.Nodes.FirstOrDefault(n => n.Name == member.Name) is { Pacemaker.LockFile: true, Node.Role: not NodeRole.Primary })
        {
            yield return new(
                "NoLockFile", CheckStatus.Failed, $"the old primary's lock file (PGSQL.lock) prevents {member.Name} from starting",
                "the agent removes the file if the new primary has all of this node's WAL; otherwise run Repair-PgClusterNode",
                Reason.PostgresUnavailable);
        }
    }
}
