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
        .. QuietCheck.Named(ServerSettings, PoolerSettings, "PoolerAnswers", "ServerVersion"),
        new("FullPageWrites") { DependsOn = ServerSettings },
        new("StandbyDelay") { DependsOn = ServerSettings },
        new("PoolerActive") { DependsOn = PoolerSettings },
        new("PoolerPausable") { DependsOn = PoolerSettings },

        // Without agents, these facts are read over SQL from this machine.
        new("Collations") { DependsOn = "SqlAccess" },
        new("LogicalSlots") { DependsOn = "SqlAccess" },
        new("SlotHorizon") { DependsOn = "SqlAccess" },
        new(DamagedPagesCheck.Name) { HasFacts = node => node.Serving?.ChecksumFailures is not null },
    ];

    private static IEnumerable<QuietCheck> OfAgents() =>
    [
        .. QuietCheck.Named("StoreEndpoint", "StoreSpace", "ClientsElsewhere", "ProxyAlive"),
        .. QuietCheck.Named("AgentLoops", "AgentOfOurs", "NewSessions", "NodeAddress", "NodeInService", "PendingRestart"),
        .. QuietCheck.Named("PgcmClients", "PoolerLogin", "PrivateFiles", "ProxyPrivileges", "StoreLogin", "StoreTls"),
        new("AgentRights") { DependsOn = ServerSettings },
        new("NameResolution") { HasFacts = node => node.Inspection?.Agent is not null },
        new("StatusListener") { HasFacts = node => node.Inspection?.Agent is not null },
    ];
}
