using System.Text.Json;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Patroni;

/// <summary>Translates the tags of a Patroni member to node options. An absent tag gives no value.</summary>
internal static class PatroniTags
{
    /// <summary>The tag of a member that replays only archived WAL. It has no equivalent, and stays among the labels.</summary>
    public const string NoStream = "nostream=true";

    private static readonly string[] Translated =
        ["nofailover", "failover_priority", "nosync", "sync_priority", "replicatefrom", "clonefrom", "noloadbalance"];

    // Patroni's default for both priorities is 1 and PgCluster's is 0. In Patroni, 0 excludes the member.
    public static MemberRecord Translate(JsonElement tags) => new()
    {
        NoFailover = tags.Flag("nofailover") || tags.Number("failover_priority") <= 0 ? true : null,
        Weight = Priority(tags.Number("failover_priority")),
        NoSync = tags.Flag("nosync") || tags.Number("sync_priority") <= 0 ? true : null,
        SyncPriority = Priority(tags.Number("sync_priority")),
        ReplicateFrom = tags.Text("replicatefrom") is { Length: > 0 } upstream ? [upstream] : null,
        CloneFrom = tags.Flag("clonefrom") ? true : null,
        NoLoadBalance = tags.Flag("noloadbalance") ? true : null,
        Tags = Labels(tags) is { Length: > 0 } labels ? labels : null,
    };

    private static int? Priority(long? priority) => priority > 1 ? (int)Math.Min(priority.Value - 1, int.MaxValue) : null;

    private static string[] Labels(JsonElement tags) =>
    [
        .. from name in tags.Properties().Select(tag => tag.Name).Except(Translated).Order(StringComparer.Ordinal)
           let value = tags.Text(name)
           where value is not null && !$"{name}{value}".Any(char.IsControl)
           select $"{name}={value}",
    ];
}
