using System.Text.Json;

namespace PgCluster.Engine.Features.Daemons;

/// <summary>The JSON form in which a daemon records its <see cref="ClusterDaemon"/>.</summary>
internal static class DaemonRecord
{
    public static string ToJson(ClusterDaemon daemon) => JsonSerializer.Serialize(daemon, EngineJson.Default.ClusterDaemon);

    /// <summary>Parses the output of <see cref="ToJson"/>; null for any other text.</summary>
    public static ClusterDaemon? FromJson(string json) => EngineJson.Read(json, EngineJson.Default.ClusterDaemon);
}
