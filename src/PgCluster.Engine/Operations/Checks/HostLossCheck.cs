namespace PgCluster.Engine.Operations;

/// <summary>Decides whether etcd keeps its quorum after the loss of any one host.</summary>
internal static class HostLossCheck
{
    private const string Name = "HostLoss";

    /// <summary>A layout without redundancy is the operator's choice, and only a warning. Redundancy that was lost is a failure.</summary>
    /// <param name="members">The voting members of an etcd that has a quorum; null when they are unknown.</param>
    public static IEnumerable<PreflightCheck> Run(IReadOnlyList<StoreMember>? members, ClusterConfig config)
    {
        // There is nothing to check without members, or for a single member in a cluster on one machine.
        var isOneMachine = config.Nodes.All(node => HostPort.IsLoopback(node.Host));
        if (members is [] || (members is [_] && isOneMachine))
        {
            return [];
        }

        // The caller has found a quorum. If fewer members than that respond, this machine cannot reach them, and their state is unknown.
        var quorum = (members?.Count / 2) + 1;
        StoreMember[] up = [.. (members ?? []).Where(member => member.Responds)];
        if (members is null || up.Length < quorum)
        {
            return [new(Name, CheckStatus.Warning, "could not check the members of etcd from this machine",
                "run the check on a host that can reach the client URL of every member", Reason.StoreUnavailable)];
        }

        var critical = CriticalHosts(up);
        var down = members.Except(up).ToArray();
        var evidence = (critical.Length == 0
                ? "etcd keeps its quorum after the loss of any host"
                : $"the loss of {string.Join(" or ", critical)} would end the quorum of etcd")
            + FormattableString.Invariant($"; {up.Length} of {members.Count} voting members respond");
        if (down.Length > 0)
        {
            // It is a failure if a host is critical only because members are down.
            var status = critical.Except(CriticalHosts(members)).Any() ? CheckStatus.Failed : CheckStatus.Warning;
            var missing = string.Join(", ", down.Select(member => $"{member.Name} at {member.Host}"));
            var remedy = "start that member; if its host is gone, replace it with Add-PgClusterNode -Install -Replace, "
                + $"or run etcdctl member remove {down[0].Id} and add another member";
            return [new(Name, status, $"{evidence}, but not {missing}", remedy, Reason.StoreUnavailable)];
        }

        if (critical.Length > 0)
        {
            var remedy = "run three or five members of etcd, each on its own host"
                + (config.Ownership.OwnsEtcd ? "; Repair-PgCluster adds them if the cluster has the hosts" : "");
            return [new(Name, CheckStatus.Warning, evidence, remedy)];
        }

        return [new(Name, CheckStatus.Passed, evidence)];

        // The hosts without which these voters would be fewer than a quorum.
        string[] CriticalHosts(IReadOnlyList<StoreMember> voters) =>
            [.. voters.GroupBy(HostOf).Where(host => voters.Count - host.Count() < quorum).Select(host => host.Key)
                .Order(StringComparer.Ordinal)];

        // In a playground, each process stands for a host.
        string HostOf(StoreMember member) =>
            isOneMachine ? member.Name : config.Nodes.FirstOrDefault(node => node.Host == member.Host)?.Name ?? member.Host;
    }
}
