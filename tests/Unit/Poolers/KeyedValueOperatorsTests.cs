using PgCluster.Engine.Cluster;

namespace PgCluster.Tests.Unit.Poolers;

public sealed class KeyedValueOperatorsTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Older_revision_of_a_key_is_dropped() => Assert.Equal(
        [new KeyedValue("/a", "x", 2), new KeyedValue("/a", "z", 3)],
        await Stream(new("/a", "x", 2), new("/a", "y", 1), new("/a", "y", 2), new("/a", "z", 3)).WithRisingRevisions(Token)
            .ToListAsync(Token));

    [Fact]
    public async Task Revisions_of_different_keys_are_not_compared() => Assert.Equal(
        [new KeyedValue("/a", "x", 2), new KeyedValue("/b", "y", 1)],
        await Stream(new("/a", "x", 2), new("/b", "y", 1)).WithRisingRevisions(Token).ToListAsync(Token));

    private static IAsyncEnumerable<KeyedValue> Stream(params KeyedValue[] values) => values.ToAsyncEnumerable();
}
