using System.Text.Json;

namespace PgCluster.Engine.Features.Backups;

/// <summary>Value of <c>/backup/hold</c>: a restore has begun, and no operator has completed it. No backup expires meanwhile.</summary>
/// <param name="Node">The node of the latest attempt.</param>
/// <param name="Since">The start of the first attempt.</param>
internal sealed record RestoreHold(string Node, DateTimeOffset Since)
{
    /// <summary>A value that cannot be parsed is a hold too.</summary>
    public static RestoreHold? FromJson(string? json) =>
        json is null ? null : EngineJson.Read(json, EngineJson.Default.RestoreHold) ?? new("an unknown node", default);

    public static async Task PlaceAsync(IClusterStore store, string node, DateTimeOffset now, CancellationToken cancellationToken)
    {
        var earlier = FromJson((await store.GetAsync(StoreKeys.BackupHold, cancellationToken))?.Value);
        var json = JsonSerializer.Serialize(new(node, earlier?.Since ?? now), EngineJson.Default.RestoreHold);
        await store.PutAsync(StoreKeys.BackupHold, json, null, cancellationToken);
    }

    /// <summary>The hold stays if another restore has begun since it was read.</summary>
    public static Task ReleaseAsync(IClusterStore store, StoreEntry read, CancellationToken cancellationToken) => store.CommitAsync(
        [StoreCondition.Unchanged(StoreKeys.BackupHold, read)], [new StoreOperation.Delete(StoreKeys.BackupHold)], cancellationToken);
}
