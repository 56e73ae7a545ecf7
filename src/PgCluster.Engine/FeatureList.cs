using PgCluster.Engine.Agent;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Operations;
using PgCluster.Engine.Ports;
using PgCluster.Engine.Rules;
using PgCluster.Engine.State;

namespace PgCluster.Engine;

/// <summary>The features that take part in the agent's loop, in the checks, or in other features' operations.</summary>
internal static class FeatureList
{
    /// <summary>The first duty that has a step for the server decides.</summary>
    public static IReadOnlyList<Feature> All { get; } =
        [new ArchiveFeature(), new MajorUpgradeFeature(), new BackupsFeature(), new SettingsFeature(), new MovesFeature()];
}
