using System.Globalization;
using PgCluster.Engine.Operations;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Pacemaker;

/// <summary>What is wrong with Pacemaker, or will be in the way of the next failover.</summary>
internal static class PacemakerCheckup
{
    /// <summary>Every check, where Pacemaker is the manager.</summary>
    public static IEnumerable<PreflightCheck> Run(ClusterView view)
    {
        foreach (var node in view.Nodes.Where(n => n.Pacemaker is { Error: not null }))
        {
            yield return new("PacemakerAnswers", CheckStatus.Failed, $"{node.Name}: {node.Pacemaker!.Error}",
                $"start Pacemaker on {node.Name}, or see corosync-quorumtool there",
                node.Pacemaker!.HasQuorum ? Reason.PacemakerUnavailable : Reason.NoQuorum);
        }

        if (view.Pacemaker is not { } pacemaker)
        {
            yield return new(
                "PacemakerQuorum", CheckStatus.Failed, "no agent reaches a Pacemaker with quorum",
                "bring the majority of its nodes back first: without it nothing is promoted", Reason.NoQuorum);
            yield break;
        }

        yield return new("PacemakerQuorum", CheckStatus.Passed, "Pacemaker has quorum");
        yield return pacemaker.Primary is { } primary && primary == view.Primary?.Name
            ? new("PacemakerAgrees", CheckStatus.Passed, $"Pacemaker has {primary} as the primary of {pacemaker.Resource}")
            : new(
                "PacemakerAgrees", CheckStatus.Failed,
                $"Pacemaker has {pacemaker.Primary ?? "nobody"} as the primary, and {view.Primary?.Name ?? "nobody"} runs as one",
                "see crm_mon -1 -A -f", Reason.NoPrimary);
        yield return pacemaker.Synchronous is { } synchronous
            ? new("Successor", CheckStatus.Passed, $"Pacemaker would promote {synchronous}")
            : new(
                "Successor", CheckStatus.Failed, "Pacemaker has no synchronous standby that it could promote",
                "bring a standby back, and see what its resource agent says of it in crm_mon -1 -A", Reason.NoEligibleCandidate);
        yield return pacemaker.Fences
            ? new("Fencing", CheckStatus.Passed, "Pacemaker fences a node that it has lost")
            : new(
                "Fencing", CheckStatus.Warning,
                "Pacemaker does not fence a node that it has lost: fencing-enabled (before Pacemaker 3.0.2 stonith-enabled) is false",
                "configure a fencing device: a primary that is cut off may go on for a while");
        yield return pacemaker.InMaintenance
            ? new(
                "NotInMaintenance", CheckStatus.Warning, "Pacemaker is in maintenance mode: it replaces nobody",
                "Resume-PgCluster ends it, or crm_attribute where somebody else began it")
            : new("NotInMaintenance", CheckStatus.Passed, "Pacemaker is not in maintenance mode");
        if (pacemaker.QuorumPolicy is "ignore" or "freeze")
        {
            yield return new(
                "StopsWithoutQuorum", CheckStatus.Warning,
                $"Pacemaker does not stop a server that has lost the quorum: no-quorum-policy is {pacemaker.QuorumPolicy}",
                "set it to stop: else a primary that is cut off goes on beside the next one");
        }

        foreach (var check in Moves(pacemaker).Concat(pacemaker.Members.SelectMany(m => Member(view, m))))
        {
            yield return check;
        }
    }

    /// <summary>Whether what an earlier move left decides where the primary may be.</summary>
    public static IEnumerable<PreflightCheck> Moves(PacemakerReport pacemaker)
    {
        yield return pacemaker.Moves.Count == 0
            ? new("NoMoveLeft", CheckStatus.Passed, "no constraint of an earlier move of the primary is left")
            : new(
                "NoMoveLeft", CheckStatus.Failed,
                $"constraints of an earlier move are left in Pacemaker: {string.Join(", ", pacemaker.Moves)}",
                $"crm_resource --clear --resource {pacemaker.Group} removes them: they decide where the primary may be",
                Reason.PreflightFailed);
        foreach (var other in pacemaker.OtherMoves)
        {
            yield return new(
                "OtherMoveLeft", CheckStatus.Warning, $"{other.Id} is left of an earlier move of {other.Resource}",
                $"crm_resource --clear --resource {other.Resource} removes it; where {other.Resource} and the primary have to be together "
                    + $"it holds both");
        }
    }

    /// <summary>Whether Pacemaker would stop and start the server of a node that is to be repaired.</summary>
    public static IEnumerable<PreflightCheck> BeforeRepair(ClusterView view, string node)
    {
        if (view.Pacemaker is { InMaintenance: true })
        {
            yield return new(
                "NotInMaintenance", CheckStatus.Failed, "Pacemaker is in maintenance mode: it would neither stop nor start the server",
                "Resume-PgCluster ends it, or crm_attribute where somebody else began it", Reason.PreflightFailed);
        }

        if (view.Nodes.FirstOrDefault(n => n.Name == node)?.Node.Suspended is { } suspended)
        {
            yield return new(
                "InService", CheckStatus.Failed, $"{node} is out of service, so that Pacemaker would not start its server: {suspended}",
                $"Resume-PgClusterNode {node} first: the repair ends with the server running", Reason.PreflightFailed);
        }
        else if (view.Pacemaker?.Of(node) is { InStandby: true })
        {
            yield return new(
                "InService", CheckStatus.Failed, $"{node} is in standby for Pacemaker, which would not start its server",
                $"{OutOfStandby(node)}; one that an earlier repair has left ends by itself", Reason.PreflightFailed);
        }
    }

    private static string OutOfStandby(string node) =>
        $"crm_attribute --node {node} --name standby --delete lets it run its server again, with --lifetime reboot where it was to last "
            + $"until the next start";

    private static IEnumerable<PreflightCheck> Member(ClusterView view, PacemakerMember member)
    {
        if (!member.IsOnline)
        {
            yield return new(
                "MemberOnline", CheckStatus.Failed, $"{member.Name} is offline for Pacemaker",
                $"start Pacemaker on {member.Name}, or bring the host back", Reason.PacemakerUnavailable);
        }

        if (member.InStandby && view.Nodes.FirstOrDefault(n => n.Name == member.Name) is not { Node.Suspended: not null })
        {
            yield return new(
                "NotInStandby", CheckStatus.Warning,
                $"{member.Name} is in standby for Pacemaker, and nobody has taken it out of service here", OutOfStandby(member.Name));
        }

        foreach (var (action, times) in member.Failures)
        {
            yield return new("NoFailures", CheckStatus.Failed,
                $"{member.Name} failed to {action} its server "
                    + $"{(times == int.MaxValue ? "until Pacemaker gave up" : times.ToString(CultureInfo.InvariantCulture) + " times")}: "
                    + $"{member.Evidence}",
                $"see the log of {member.Name}, then Repair-PgClusterNode, or crm_resource --cleanup --node {member.Name}",
                Reason.PostgresUnavailable);
        }

        if (view.Nodes.FirstOrDefault(n => n.Name == member.Name) is { Pacemaker.LockFile: true, Node.Role: not NodeRole.Primary })
        {
            yield return new(
                "NoLockFile", CheckStatus.Failed, $"the lock file of an old primary keeps the server of {member.Name} from being started",
                "its agent removes it where it is proven that nothing is lost; else Repair-PgClusterNode", Reason.PostgresUnavailable);
        }
    }
}
