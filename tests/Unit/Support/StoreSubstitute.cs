using NSubstitute;
using PgCluster.Engine.Store;

namespace PgCluster.Tests.Unit.Support;

internal static class StoreSubstitute
{
    /// <summary>A substitute that builds its snapshots from the results configured for single reads.</summary>
    public static IClusterStore Create()
    {
        var store = Substitute.For<IClusterStore>();
        store.GetSnapshotAsync(default!, default!, default!, default).ReturnsForAnyArgs(
            c => KeyByKeyAsync(
                store, c.ArgAt<IReadOnlyList<string>>(0), c.ArgAt<string>(1), c.ArgAt<string>(2), c.ArgAt<CancellationToken>(3)));
        return store;
    }

    public static async Task<StoreSnapshot> KeyByKeyAsync(
        IClusterStore store, IReadOnlyList<string> keys, string prefix, string lockPrefix, CancellationToken token) => new(
            [
                .. (await Task.WhenAll(keys.Select(key => store.GetAsync(key, token)))).OfType<StoreEntry>(),
                .. (await store.ListAsync(prefix, token))?.Entries ?? []
            ],
            await store.GetLockAsync(lockPrefix, token));
}
