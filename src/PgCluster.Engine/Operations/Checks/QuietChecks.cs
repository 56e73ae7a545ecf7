namespace PgCluster.Engine.Operations;

/// <summary>Lists each <see cref="QuietCheck"/> that <see cref="Checkup"/> evaluates for a cluster.</summary>
internal static class QuietChecks
{
    private const string ServerSettings = "ServerSettings";
    private const string PoolerSettings = "PoolerSettings";

    public static IEnumerable<QuietCheck> Of(CheckupFacts facts)
    {
        var manager = facts.View.Manager;
        List<QuietCheck> checks = [.. OfEveryManager(), .. manager.QuietChecks];
        if (manager.Has(ManagerCapability.Agents))
        {
            checks.AddRange(OfAgents());
            checks.AddRange(FeatureList.All.SelectMany(feature => feature.FindQuietChecks(facts)));
        }

        if (manager.Has(ManagerCapability.ReplicationControl))
        {
            checks.Add(new("UndeclaredSlots"));
        }

        if (manager.Has(ManagerCapability.ServerControl))
        {
            checks.Add(new("PurgeKeepsData") { HasFacts = node => node.Inspection?.NextStart is { Units: null or { Unread: null } } });
        }

        return checks;
    }

    private static IEnumerable<QuietCheck> OfEveryManager() =>
    [
        .. QuietCheck.Named(PoolerSettings, "PoolerAnswers", "ProxyAlive"),
        new("PoolerActive") { DependsOn = PoolerSettings },
        new("PoolerPausable") { DependsOn = PoolerSettings },
        QuietCheck.OfServers(ServerSettings),
        QuietCheck.OfServers("ServerVersion"),
        QuietCheck.OfServers("FullPageWrites") with { DependsOn = ServerSettings },
        QuietCheck.OfServers("StandbyDelay") with { DependsOn = ServerSettings },

        // Without agents, the slots are read over SQL from this machine.
        QuietCheck.OfServers("LogicalSlots") with { DependsOn = "SqlAccess" },
        QuietCheck.OfServers("SlotHorizon") with { DependsOn = "SqlAccess" },
        new(DamagedPagesCheck.Name) { HasFacts = node => node.Serving?.ChecksumFailures is not null, Requires = "data checksums" },
    ];

    private static IEnumerable<QuietCheck> OfAgents() =>
    [
        .. QuietCheck.Named("StoreEndpoint", "StoreSpace", "ClientsElsewhere"),
        .. QuietCheck.Named("AgentLoops", "AgentOfOurs", "NewSessions", "NodeAddress", "NodeInService", "PendingRestart"),
        .. QuietCheck.Named("PgcmClients", "PoolerLogin", "PrivateFiles", "ProxyPrivileges", "StoreLogin", "StoreTls"),
        QuietCheck.OfServers("AgentRights") with { DependsOn = ServerSettings },
        new("Collations") { HasFacts = HasCollationVersions, Requires = "PostgreSQL 15 or later" },
        new("NameResolution") { HasFacts = node => node.Inspection?.Agent is not null },
        new("StatusListener") { HasFacts = node => node.Inspection?.Agent is not null },
    ];

    private static bool HasCollationVersions(NodeObservation node) =>
        node.AcceptsConnections && PostgresVersions.MajorOf(node.Postgres?.ServerVersion) >= 15;
}
