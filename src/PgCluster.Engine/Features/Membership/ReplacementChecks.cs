namespace PgCluster.Engine.Features.Membership;

/// <summary>Decides whether servers with a new system identifier may replace those that etcd has on record.</summary>
internal static class ReplacementChecks
{
    public static OperationPlan Assess(InitializeFacts facts) => AdoptionChecks.Assess(
        facts, OperationKinds.Replace,
        [
            InitializeChecks.Quorum(facts), .. InitializeChecks.Agents(facts), .. OnePrimary(facts),
            .. AdoptionChecks.OneSystem(
                facts, "stop the servers that do not have the primary's identifier and move their data directories away; "
                    + "their agents then take base backups"),
            .. facts.Store.HasQuorum ? [.. NewIdentifier(facts), NoLeader(facts), .. BaseBackups(facts)] : Array.Empty<PreflightCheck>(),
        ]);

    /// <summary>Without a record of the last leader, the agent of a stopped primary could start it and acquire the lease first.</summary>
    private static IEnumerable<PreflightCheck> OnePrimary(InitializeFacts facts)
    {
        string[] running = [.. AdoptionChecks.RunningPrimaries(facts).Select(n => n.Name)];
        string[] others = [.. facts.Nodes.Where(n => n.Survey?.Server.Role == NodeRole.Primary).Select(n => n.Name).Except(running)];
        return running is [var primary] && others.Length > 0
            ?
            [
                new("OnePrimary", CheckStatus.Failed,
                    $"{primary} runs as the primary, but {string.Join(" and ", others)} would also start as a primary",
                    "start those servers as standbys, or move their data directories away", Reason.SplitBrain),
            ]
            : AdoptionChecks.OnePrimary(running);
    }

    private static IEnumerable<PreflightCheck> NewIdentifier(InitializeFacts facts)
    {
        if (facts.Identity is not { } identity)
        {
            yield return new("NewIdentifier", CheckStatus.Failed, "etcd has no system identifier for this cluster",
                "run Initialize-PgCluster without -Replace", Reason.NotInitialized);
        }
        else if (AdoptionChecks.RunningPrimaries(facts) is [{ Name: var primary, Survey.Server.SystemIdentifier: var system }])
        {
            yield return identity.IsForeign(system)
                ? new("NewIdentifier", CheckStatus.Passed, $"system identifier {system} replaces {identity.SystemIdentifier}")
                : new("NewIdentifier", CheckStatus.Failed,
                    $"{primary} has the cluster's system identifier {identity.SystemIdentifier}",
                    "there is nothing to replace; a restore of this cluster's own backup keeps the identifier");
        }
    }

    /// <summary>Every agent has responded and no node has the old data, so without a leader no old primary can run.</summary>
    private static PreflightCheck NoLeader(InitializeFacts facts) => facts.Leader is not { } leader
        ? new("NoLeader", CheckStatus.Passed, "no node holds the leader lease")
        : new("NoLeader", CheckStatus.Failed, $"{leader.Node} still holds the leader lease",
            $"stop the old server on {leader.Node} and replace its data directory; if the directory stays empty, restart that agent");

    private static IEnumerable<PreflightCheck> BaseBackups(InitializeFacts facts)
    {
        var empty = string.Join(", ", facts.Nodes.Where(n => n.Survey?.Server.Data == DataDirectoryState.Empty).Select(n => n.Name));
        if (empty.Length > 0 && (facts.Suspended || !facts.Config.Rejoin.BaseBackup))
        {
            yield return new("CopiesAllowed", CheckStatus.Warning,
                $"the agents take no base backup for {empty} while "
                    + (facts.Suspended ? "the cluster is in maintenance mode" : "rejoin.base_backup is off"),
                $"run {(facts.Suspended ? "Resume-PgCluster" : "Repair-PgClusterNode")} afterwards; "
                    + "synchronous commits may wait until then");
        }
    }
}
