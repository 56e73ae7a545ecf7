using PgCluster.Adapters;
using PgCluster.Adapters.Toml;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.State;

namespace PgCluster.Agent.Services;

/// <summary>Loads the agent's configuration again, as its next start would.</summary>
internal static class AgentInspector
{
    public static AgentInspection Inspect(LoadedConfig loaded)
    {
        try
        {
            var onDisk = ClusterPolicy.Of(ConfigLoader.Load(loaded.File, null, loaded.Flags).Config);
            return new(null, [.. ClusterPolicy.Differences(onDisk, ClusterPolicy.Of(loaded.Config))], KnownHost.Faults);
        }
        catch (PgClusterException e)
        {
            return new(e.Message, [], KnownHost.Faults);
        }
    }
}
