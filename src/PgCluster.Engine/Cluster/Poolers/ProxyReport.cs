using System.Text.Json;

namespace PgCluster.Engine.Cluster;

/// <summary>A proxy's report in etcd, stored under its lease.</summary>
/// <param name="Pooler">The pooler whose configuration it generates.</param>
/// <param name="Revision">The last etcd revision that it has applied; 0 for none yet.</param>
/// <param name="Address">The address that it has applied; null for none yet.</param>
/// <param name="Error">Why the newest address could not be applied; null when it was.</param>
/// <param name="Version">The proxy's version.</param>
/// <param name="Rehearsed">The database move whose pending redirect it has tested in a dry run; null for none.</param>
/// <param name="Objection">Why it could not apply that redirect; null when it could.</param>
/// <param name="Mistake">The error in its template, with file and line, that prevents repointing; null when there is none.</param>
/// <param name="LoginRevision">
/// The revision of the settings whose access rules the pooler has loaded; null when its logins do not follow the server.
/// </param>
internal sealed record ProxyReport(
    string Pooler, long Revision, string? Address, string? Error, string Version, Guid? Rehearsed = null, string? Objection = null,
    string? Mistake = null, long? LoginRevision = null) : IJsonRecord;

/// <summary>A pooler as its controller registers it in etcd: <see cref="PoolerInfo"/> as JSON.</summary>
internal static class PoolerRegistration
{
    public static string ToJson(PoolerInfo pooler) => JsonSerializer.Serialize(pooler, EngineJson.Default.PoolerInfo);

    /// <summary>Parses the output of ToJson; null for any other text.</summary>
    public static PoolerInfo? FromJson(string json) => EngineJson.Read(json, EngineJson.Default.PoolerInfo);
}
