namespace PgCluster.Engine.Features.Settings;

/// <summary>Deletes the settings that a former node has left, before a new node of that name would inherit them.</summary>
/// <remarks>
/// The removal cannot do this. The leaving agent might still apply the change, and a delayed standby would lose its delay.
/// </remarks>
internal static class NodeSettingsRemoval
{
    /// <summary>Accepts a revision without them. It needs no rollout, because the values of the remaining nodes stay the same.</summary>
    public static async Task RunAsync(IClusterStore store, string node, OperationToken operation, CancellationToken cancellationToken)
    {
        var entry = await store.GetAsync(StoreKeys.Settings, cancellationToken);
        var record = SettingsRecord.Read(entry, await store.GetAsync(StoreKeys.UserMaps, cancellationToken));
        if (record is not { Current.Settings: { } settings } || !settings.Nodes.TryGetValue(node, out var own))
        {
            return;
        }

        var next = record.Current with
        {
            Number = record.LastNumber + 1,
            Settings = SettingValues.Of(settings.Entries().Where(setting => setting.Scope != node)),
        };
        var proposal = new SettingsProposal(record.Current, record.Current, next, own.Keys.ToHashSet());
        await new SettingsWriter(store, entry, proposal).AcceptAsync(operation, cancellationToken);
    }
}
