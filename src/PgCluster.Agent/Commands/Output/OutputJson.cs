using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Serialization;
using PgCluster.Agent.Backups;
using PgCluster.Agent.Settings;
using PgCluster.Engine.Poolers;

namespace PgCluster.Agent.Commands;

/// <summary>The types that commands print as JSON. Programs read it, so the names and order of properties must not change.</summary>
[JsonSourceGenerationOptions(GenerationMode = JsonSourceGenerationMode.Metadata, UseStringEnumConverter = true)]
[JsonSerializable(typeof(IReadOnlyList<ScheduledOperation>))]
[JsonSerializable(typeof(IReadOnlyList<ClusterNode>), TypeInfoPropertyName = "Nodes")]
[JsonSerializable(typeof(IReadOnlyList<NodeHealth>), TypeInfoPropertyName = "Health")]
[JsonSerializable(typeof(IReadOnlyList<DurabilityVerdict>), TypeInfoPropertyName = "Durability")]
[JsonSerializable(typeof(IReadOnlyList<PreflightCheck>), TypeInfoPropertyName = "Checks")]
[JsonSerializable(typeof(IReadOnlyList<OperationReport>), TypeInfoPropertyName = "History")]
[JsonSerializable(typeof(IReadOnlyList<ClusterDaemon>), TypeInfoPropertyName = "Daemons")]
[JsonSerializable(typeof(IReadOnlyList<DaemonRehearsal>), TypeInfoPropertyName = "Rehearsals")]
[JsonSerializable(typeof(IReadOnlyList<PoolerInfo>), TypeInfoPropertyName = "Poolers")]
[JsonSerializable(typeof(IReadOnlyList<SwitchoverLogEntry>), TypeInfoPropertyName = "SwitchoverLog")]
[JsonSerializable(typeof(IReadOnlyList<PlaygroundInfo>), TypeInfoPropertyName = "Playgrounds")]
[JsonSerializable(typeof(IReadOnlyList<ClusterLogEntry>), TypeInfoPropertyName = "Log")]
[JsonSerializable(typeof(IReadOnlyList<ClusterCertificate>), TypeInfoPropertyName = "Certificates")]
[JsonSerializable(typeof(IReadOnlyList<MaintenanceOutput>), TypeInfoPropertyName = "Maintenance")]
[JsonSerializable(typeof(IReadOnlyList<ClusterSetting>), TypeInfoPropertyName = "Settings")]
[JsonSerializable(typeof(IReadOnlyList<SettingDifference>), TypeInfoPropertyName = "SettingDifferences")]
[JsonSerializable(typeof(IReadOnlyList<ClusterAccessRule>), TypeInfoPropertyName = "AccessRules")]
[JsonSerializable(typeof(IReadOnlyList<ClusterUserMap>), TypeInfoPropertyName = "UserMaps")]
[JsonSerializable(typeof(IReadOnlyList<ClusterBackup>), TypeInfoPropertyName = "Backups")]
[JsonSerializable(typeof(IReadOnlyList<RestorableRange>), TypeInfoPropertyName = "RestorableRanges")]
[JsonSerializable(typeof(IReadOnlyList<string>), TypeInfoPropertyName = "Texts")]
[JsonSerializable(typeof(IReadOnlyList<LostWrite>), TypeInfoPropertyName = "LostWrites")]
[JsonSerializable(typeof(IReadOnlyList<ServerActivity>), TypeInfoPropertyName = "Activity")]
[JsonSerializable(typeof(BackupTestResult))]
[JsonSerializable(typeof(RestorePlan))]
[JsonSerializable(typeof(RestoreOutput))]
[JsonSerializable(typeof(SettingsPlanOutput))]
[JsonSerializable(typeof(DryRunOutput))]
[JsonSerializable(typeof(MaintenancePlanOutput))]
[JsonSerializable(typeof(ReportOutput))]
[JsonSerializable(typeof(ClusterEvent))]
[JsonSerializable(typeof(ClusterSuspension))]
[JsonSerializable(typeof(ConnectionAdvice))]
[JsonSerializable(typeof(ElectionOutlook))]
[JsonSerializable(typeof(MoveOutput))]
[JsonSerializable(typeof(NodeJob))]
[JsonSerializable(typeof(NodeSuspension))]
[JsonSerializable(typeof(OperationPlan))]
[JsonSerializable(typeof(OperationReport))]
[JsonSerializable(typeof(PauseLease))]
[JsonSerializable(typeof(PlaygroundInfo))]
[JsonSerializable(typeof(PoolerRestart))]
[JsonSerializable(typeof(PrimaryChange))]
[JsonSerializable(typeof(QuorumStatus))]
[JsonSerializable(typeof(RepairPlan))]
[JsonSerializable(typeof(RolePlan))]
[JsonSerializable(typeof(SwitchoverStatus))]
[JsonSerializable(typeof(IReadOnlyList<DatabaseDifference>), TypeInfoPropertyName = "DatabaseDifferences")]
internal sealed partial class OutputJson : JsonSerializerContext
{
    /// <summary>For a single result.</summary>
    public static OutputJson Indented { get; } = new(With(indented: true));

    /// <summary>For a stream of results, one per line.</summary>
    public static OutputJson OneLine { get; } = new(With(indented: false));

    private static JsonSerializerOptions With(bool indented) => new()
    {
        WriteIndented = indented,
        PropertyNamingPolicy = JsonNamingPolicy.SnakeCaseLower,
        Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping,
    };
}

/// <summary>The JSON of a failover or a database move.</summary>
/// <param name="WriteGap">Omitted if no write gap was measured.</param>
internal sealed record MoveOutput(
    OperationReport Report, [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] WriteGapReport? WriteGap);
