using System.Globalization;
using PgCluster.Engine.Features.Membership;

namespace PgCluster.Engine.Managers.Patroni;

/// <summary>The facts that an adoption reads from Patroni.</summary>
/// <param name="Name">The cluster's name in Patroni.</param>
/// <param name="SystemIdentifier">That of the leader's server; null when there is no leader.</param>
internal sealed record PatroniFacts(string Name, PatroniCluster Cluster, PatroniSettings Settings, string? SystemIdentifier)
{
    public InheritedOptions Options =>
        new(Settings.Synchronous.Mode, Settings.Synchronous.Standbys, Settings.Synchronous.Method, ExternalSlots)
        {
            CopiedSlots = Settings.LogicalSlots.Count > 0 ? Settings.LogicalSlots : null,
        };

    /// <summary>
    /// Patroni's permanent physical slots that belong to other programs. A slot with a member's name is left out, because that member
    /// streams through PgCluster's slot after the adoption.
    /// </summary>
    public IReadOnlyList<string> ExternalSlots => [.. Settings.PhysicalSlots.Except(Cluster.Members.Select(member => member.Slot))];

    /// <summary>The members recorded in etcd, with Patroni's tags and options added.</summary>
    public Members Over(Members stored, string actor) => stored with
    {
        Inherited = Options,
        Records = Cluster.Members
            .Select(m => KeyValuePair.Create(
                m.Name, NodeSettings.Change(stored.Records.GetValueOrDefault(m.Name) ?? new(), m.Tags with { By = actor })))
            .UnionBy(stored.Records, record => record.Key).ToDictionary(StringComparer.Ordinal),
    };
}

/// <summary>Decides whether the nodes of a configuration can be taken over from Patroni, and says what would change.</summary>
internal static class PatroniAdoptionChecks
{
    /// <param name="config">The configuration, including the options inherited from Patroni.</param>
    /// <param name="systemIdentifier">That of the primary, according to its agent.</param>
    public static IEnumerable<PreflightCheck> Run(PatroniFacts patroni, ClusterConfig config, string? systemIdentifier)
    {
        var members = Sorted(patroni.Cluster.Members.Select(m => m.Name));
        var nodes = Sorted(config.Nodes.Select(n => n.Name));
        if (members != nodes)
        {
            yield return new("PatroniMembers", CheckStatus.Failed, $"Patroni's members are {members}, but the nodes are {nodes}",
                "use the member names in [[nodes]], and start Patroni on every node", Reason.InvalidConfiguration);
        }
        else if (patroni.Settings.IsStandbyCluster || patroni.SystemIdentifier is null || patroni.SystemIdentifier != systemIdentifier)
        {
            yield return new(
                "PatroniMembers", CheckStatus.Failed, $"the leader of Patroni cluster {patroni.Name} is not the primary of these nodes",
                $"check patroni.urls, and run patronictl list {patroni.Name}", Reason.ForeignServer);
        }
        else
        {
            yield return new("PatroniMembers", CheckStatus.Passed, $"Patroni cluster {patroni.Name} has the members {members}");
        }

        var theirs = Describe(patroni.Settings.Synchronous);
        var ours = Describe(config.Synchronous);
        yield return theirs == ours
            ? new("PatroniSynchronous", CheckStatus.Passed, $"replication stays {ours}")
            : new("PatroniSynchronous", CheckStatus.Warning,
                $"under Patroni, replication is {theirs}; with the configuration file, it is {ours}",
                "remove [synchronous] from the file on every node to keep Patroni's mode");

        var lost = patroni.ExternalSlots.Except(config.Rejoin.ExternalSlots).ToArray();
        yield return lost.Length == 0
            ? new("PatroniSlots", CheckStatus.Passed, "the agents maintain every permanent physical slot")
            : new("PatroniSlots", CheckStatus.Failed, $"rejoin.external_slots lacks these permanent slots of Patroni: {Sorted(lost)}",
                "add them in the file on every node", Reason.InvalidConfiguration);

        if (patroni.Settings.LogicalSlots.Count > 0)
        {
            yield return new("PatroniSlots", CheckStatus.Warning,
                $"Patroni copies these logical slots to the standbys: {Sorted(patroni.Settings.LogicalSlots)}",
                "with PostgreSQL 17 or later and rejoin.logical_slots, the agents replace the inactive copies with synchronized slots; "
                    + "otherwise drop the copies after the adoption, and the slots do not survive a failover");
        }

        foreach (var member in patroni.Cluster.Members.Where(m => m.Tags.Tags?.Contains(PatroniTags.NoStream) == true))
        {
            yield return new("PatroniTags", CheckStatus.Failed, $"{member.Name} has the tag nostream, but every PgCluster standby streams",
                $"remove the tag, and run patronictl reload {patroni.Name} {member.Name}", Reason.NotSupportedHere);
        }

        foreach (var violation in ConfigRules.Check(config))
        {
            yield return new("PatroniTags", CheckStatus.Failed, $"with Patroni's tags and options, {violation.Message}",
                "change the tags or the configuration file first", Reason.InvalidConfiguration);
        }
    }

    /// <summary>Warns of Patroni's options that the adoption does not inherit. The agents take these from the configuration file.</summary>
    public static IEnumerable<PreflightCheck> Options(PatroniSettings patroni, ClusterConfig config)
    {
        const string Name = "PatroniOptions";
        if (patroni.Failsafe && !config.Leader.Failsafe)
        {
            yield return new(
                Name, CheckStatus.Warning, "Patroni has failsafe_mode, but leader.failsafe is false: an outage of etcd will stop writes",
                "set leader.failsafe = true on every node first");
        }

        if (patroni.MaximumLag != config.Failover.DataLossLimit)
        {
            yield return new(Name, CheckStatus.Warning,
                string.Create(CultureInfo.InvariantCulture,
                    $"maximum_lag_on_failover is {patroni.MaximumLag} bytes, but max_data_loss is {config.Failover.DataLossLimit}"),
                "to keep Patroni's limit, set failover.max_data_loss on every node first");
        }

        yield return new(Name, CheckStatus.Warning,
            "Patroni's leader key, REST API and callbacks will no longer be available"
                + (patroni.Others.Count > 0 ? $", and these options will not apply: {string.Join(", ", patroni.Others)}" : ""),
            "first reconfigure the programs that use them, such as vip-manager and HAProxy");
    }

    private static string Sorted(IEnumerable<string> names) => string.Join(", ", names.Order(StringComparer.Ordinal));

    private static string Describe(SynchronousConfig synchronous) =>
        synchronous.Mode is SynchronousMode.Manual or SynchronousMode.Performance
        ? "unmanaged or asynchronous"
        : string.Create(
            CultureInfo.InvariantCulture,
            $"synchronous (mode {synchronous.Mode.ToString().ToLowerInvariant()}, standbys {synchronous.Standbys})");
}
