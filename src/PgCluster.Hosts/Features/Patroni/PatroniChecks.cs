using PgCluster.Engine.Managers.Patroni;

namespace PgCluster.Hosts;

/// <summary>Decides, before any host is changed, whether a cluster can leave Patroni without an error for its clients.</summary>
internal static class PatroniChecks
{
    private const string Members = "PatroniMembers";
    private const string Service = "PatroniService";
    private const string Clients = "PatroniClients";

    /// <summary>Checks that each host has one Patroni, which can be read, paused and stopped.</summary>
    public static IEnumerable<PreflightCheck> OfHost(PatroniSurvey member)
    {
        var host = member.Host.Name;
        if (member.ProcessCount != 1)
        {
            yield return Failed(Members, Invariant($"{member.ProcessCount} processes of Patroni run on {host} as the user postgres"),
                "list only the hosts of one cluster, and start Patroni on each");
            yield break;
        }

        if (member.Error is not null || member.Listen is null)
        {
            yield return Failed(Members, $"could not read Patroni on {host}: {member.Error ?? "restapi.listen is not an address"}",
                "make sure that the user postgres can run patronictl list there, with Patroni's configuration file");
            yield break;
        }

        if (!SshTarget.IsName(member.Name))
        {
            yield return Failed(Members, $"the member on {host} has the name {TomlText.Quote(member.Name)}, which no node can have",
                "rename it to letters, digits and . - _");
        }

        if (!member.AcceptsChanges)
        {
            yield return Failed(Service, $"Patroni on {host} denies changes from its own host",
                "let patronictl pause work there: check ctl and restapi.allowlist in its configuration");
        }

        if (member.Unit is null)
        {
            yield return Failed(Service, $"Patroni on {host} is not the main process of a systemd service",
                "run it as one, or follow Get-Help about_PgGuide_patroni for other distributions");
        }

        foreach (var unit in member.Dependents)
        {
            yield return Failed(Service, $"systemd on {host} would stop {unit} together with {member.Unit}",
                $"remove that dependency from {unit}");
        }

        foreach (var program in member.KeyReaders)
        {
            var remedy = program == "confd"
                ? "stop and disable confd; the load balancer keeps its present list of servers"
                : "give it dcs-type: patroni, with which it checks the port that the agents take over";
            yield return Failed(Clients, $"{program} on {host} reads Patroni's keys, whose expiry would cut off the clients", remedy);
        }
    }

    /// <summary>Checks that the hosts are all members of one cluster, of a kind that PgCluster can manage.</summary>
    public static IEnumerable<PreflightCheck> OfCluster(IReadOnlyList<PatroniSurvey> members)
    {
        var first = members[0];
        var listed = Sorted(members.Select(member => member.Name));
        var known = Sorted(first.Cluster.Members.Select(member => member.Name));
        if (listed != known || members.Any(member => member.KeyPrefix != first.KeyPrefix))
        {
            yield return Failed(Members, $"Patroni cluster {first.Scope} has the members {known}, but these hosts run {listed}",
                "list the host of every member in -Node, and no other");
        }

        if (members.Count < 2 || first.IsCitus || first.Settings.IsStandbyCluster)
        {
            yield return Failed(Members, $"{first.Scope} is a single server, a standby cluster or a part of Citus",
                "PgCluster adopts one primary with its standbys");
        }

        if (first.Cluster.ScheduledSwitchover is { } time)
        {
            yield return Failed(Members, $"Patroni has scheduled a change of the primary for {time}", "run patronictl flush first");
        }
    }

    /// <summary>Checks the configuration that results from Patroni's and from a prepared file.</summary>
    /// <param name="choosesStatus">True if a prepared file sets nodes.status, even to an empty value.</param>
    public static IEnumerable<PreflightCheck> OfConfig(PatroniTranslation patroni, ClusterConfig config, bool choosesStatus)
    {
        if (patroni.Primary.HasTls && !choosesStatus)
        {
            yield return Failed(Clients, "Patroni's REST API has TLS, which a load balancer would not find at nodes.status",
                "first turn restapi.certfile off, or set nodes.status = \"\" for each node in a prepared file if nothing checks that port");
        }

        if (config.Etcd.Endpoints == ConfigSchema.Defaults.Etcd.Endpoints)
        {
            yield return Failed(ExternalStore.CheckName, "Patroni's configuration lists no members of etcd",
                "set etcd.endpoints and the login to an etcd in a prepared file");
        }

        foreach (var check in PatroniAdoptionChecks.Run(patroni.Facts, config, patroni.Facts.SystemIdentifier))
        {
            yield return check;
        }
    }

    private static string Sorted(IEnumerable<string> names) => string.Join(", ", names.Order(StringComparer.Ordinal));

    private static PreflightCheck Failed(string name, string evidence, string remedy) =>
        new(name, CheckStatus.Failed, evidence, remedy, Reason.InvalidConfiguration);
}
