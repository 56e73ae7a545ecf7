using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using PgCluster.Engine.Access;
using PgCluster.Engine.Features.Backups;
using PgCluster.Engine.Features.Clients;
using PgCluster.Engine.Features.Daemons;
using PgCluster.Engine.Features.Delegation;
using PgCluster.Engine.Features.MajorUpgrade;
using PgCluster.Engine.Features.Settings;
using PgCluster.Engine.Features.Sites;
using PgCluster.Engine.Features.VirtualAddress;

namespace PgCluster.Engine;

/// <summary>
/// The JSON of what is stored in etcd or sent to a peer: names in snake case, enums by name. Unknown properties are ignored, and
/// <see cref="UnknownValues"/> says how an unknown enum value reads.
/// </summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower,
    UseStringEnumConverter = true,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
    Converters = [typeof(LsnJsonConverter), typeof(UnknownValues)])]
[JsonSerializable(typeof(NodeReport))]
[JsonSerializable(typeof(NodeInspection))]
[JsonSerializable(typeof(IdAges))]
[JsonSerializable(typeof(ServingSurvey))]
[JsonSerializable(typeof(ClientReport))]
[JsonSerializable(typeof(ServerActivity[]))]
[JsonSerializable(typeof(ClusterEvent))]
[JsonSerializable(typeof(PoolerInfo))]
[JsonSerializable(typeof(PoolerRestart))]
[JsonSerializable(typeof(OperationReport))]
[JsonSerializable(typeof(OperationOrder))]
[JsonSerializable(typeof(OperationStatus))]
[JsonSerializable(typeof(OperationDecision))]
[JsonSerializable(typeof(SynchronousPolicyRecord))]
[JsonSerializable(typeof(LeaderRecord))]
[JsonSerializable(typeof(LastLeader))]
[JsonSerializable(typeof(AbandonedTimeline))]
[JsonSerializable(typeof(LeadershipNote))]
[JsonSerializable(typeof(LeaderHeartbeat))]
[JsonSerializable(typeof(StandbyLeaseRecord))]
[JsonSerializable(typeof(SilenceRecord))]
[JsonSerializable(typeof(HealthReport))]
[JsonSerializable(typeof(ProxyReport))]
[JsonSerializable(typeof(AddressRecord))]
[JsonSerializable(typeof(AddressMessage))]
[JsonSerializable(typeof(StoreLocation))]
[JsonSerializable(typeof(StoreCopy))]
[JsonSerializable(typeof(Redirect))]
[JsonSerializable(typeof(ClusterSuspension))]
[JsonSerializable(typeof(NodeSuspension))]
[JsonSerializable(typeof(RejoinSituation))]
[JsonSerializable(typeof(ClusterRecord))]
[JsonSerializable(typeof(MemberRecord))]
[JsonSerializable(typeof(InheritedOptions))]
[JsonSerializable(typeof(ScheduledOperation))]
[JsonSerializable(typeof(NodeSurvey))]
[JsonSerializable(typeof(LockHolder))]
[JsonSerializable(typeof(LockRecord))]
[JsonSerializable(typeof(string))]
[JsonSerializable(typeof(RoleRecord))]
[JsonSerializable(typeof(RolePlan))]
[JsonSerializable(typeof(ClusterDaemon))]
[JsonSerializable(typeof(DaemonOrder))]
[JsonSerializable(typeof(BackupSurvey))]
[JsonSerializable(typeof(IReadOnlyList<WalSource>), TypeInfoPropertyName = "WalSources")]
[JsonSerializable(typeof(BackupStatus))]
[JsonSerializable(typeof(BackupRequest))]
[JsonSerializable(typeof(BackupTestResult))]
[JsonSerializable(typeof(RecoveryOrder))]
[JsonSerializable(typeof(RecoveryState))]
[JsonSerializable(typeof(RestoreRecord))]
[JsonSerializable(typeof(UpgradeRecord))]
[JsonSerializable(typeof(UpgradeFiles))]
[JsonSerializable(typeof(UpgradeSurvey))]
[JsonSerializable(typeof(VersionTrial))]
[JsonSerializable(typeof(RehearsalResult))]
[JsonSerializable(typeof(RestoreHold))]
[JsonSerializable(typeof(DiscardedBranches))]
[JsonSerializable(typeof(IReadOnlyList<LostWrite>), TypeInfoPropertyName = "LostWrites")]
[JsonSerializable(typeof(SettingsRecord))]
[JsonSerializable(typeof(SettingsRevision))]
[JsonSerializable(typeof(UserMaps))]
[JsonSerializable(typeof(SettingsTrial))]
[JsonSerializable(typeof(ServerLogins))]
[JsonSerializable(typeof(PreflightCheck[]))]
[JsonSerializable(typeof(NodeConfiguration))]
[JsonSerializable(typeof(IReadOnlyDictionary<string, ServerSetting>))]
internal sealed partial class EngineJson : JsonSerializerContext
{
    /// <summary>Reads what was written as JSON; null when it is not that, or nothing.</summary>
    internal static T? Read<T>(string? json, JsonTypeInfo<T> type)
        where T : class
    {
        try
        {
            return json is null ? null : JsonSerializer.Deserialize(json, type);
        }
        catch (JsonException)
        {
            return null;
        }
    }

    /// <summary>Reads a record that decides about leadership; null only when its key is absent.</summary>
    /// <exception cref="PgClusterException">
    /// <see cref="PgCluster.Reason.NotSupportedHere"/>: the key exists and cannot be parsed.
    /// </exception>
    internal static T? ReadOrRefuse<T>(StoreEntry? entry, JsonTypeInfo<T> type)
        where T : class
    {
        if (entry is null)
        {
            return null;
        }

        return Read(entry.Value, type) ?? throw new PgClusterException(
            PgCluster.Reason.NotSupportedHere,
            $"the etcd key {entry.Key} cannot be read by this version: a newer version wrote it, or it was edited by hand")
        {
            Target = entry.Key,
            Remedy = "Upgrade PgCluster on this host, or restore the key's previous value.",
        };
    }
}
