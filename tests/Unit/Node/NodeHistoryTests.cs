using PgCluster.Engine.Cluster;
using PgCluster.Engine.Node;
using PgCluster.Engine.Store;
using PgCluster.Tests.Unit.Leadership;
using PgCluster.Tests.Unit.Support;

namespace PgCluster.Tests.Unit.Node;

/// <summary>What an agent decides by itself comes to the history, also when the store was away, and once.</summary>
public sealed class NodeHistoryTests : IAsyncDisposable
{
    private readonly FakeLeaderStore _store;
    private readonly NodeHistory _history;

    public NodeHistoryTests()
    {
        var time = new FakeTimeProvider();
        _store = new FakeLeaderStore(time);
        _history = new NodeHistory("pg01", "test", _store, time);
    }

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _store.DisposeAsync();

    [Fact]
    public async Task What_was_decided_without_the_store_is_written_when_it_is_back()
    {
        _history.Add(Report("step-down"));
        _history.Add(Report("recover"));
        _store.FailsCommits = true;
        await _history.WriteAsync(Token);
        Assert.Empty(await WrittenAsync());

        _store.FailsCommits = false;
        await _history.WriteAsync(Token);
        await _history.WriteAsync(Token);
        Assert.Equal(["recover", "step-down"], (await WrittenAsync()).Select(r => r.Kind).Order());
    }

    [Fact]
    public async Task What_is_found_at_every_look_is_written_once_for_a_term_and_a_cause()
    {
        foreach (var about in new[] { "term 1 no space", "term 1 no space", "term 1 no slot", "term 2 no slot", "term 2 no slot" })
        {
            _history.AddOnce(Report("rejoin"), about);
            await _history.WriteAsync(Token);
        }

        Assert.Equal(3, (await WrittenAsync()).Count);
    }

    [Fact]
    public async Task Of_what_every_agent_finds_out_one_entry_stands()
    {
        Assert.True(await OperationHistory.AddOnceAsync(_store, Report("election"), "term 1", Token));
        Assert.False(await OperationHistory.AddOnceAsync(_store, Report("election"), "term 1", Token));
        Assert.True(await OperationHistory.AddOnceAsync(_store, Report("advice"), "term 1", Token));
        Assert.True(await OperationHistory.AddOnceAsync(_store, Report("election"), "term 2", Token));

        Assert.Equal(["advice", "election", "election"], (await WrittenAsync()).Select(r => r.Kind).Order());
    }

    private OperationReport Report(string kind) => _history.Describe(kind, "why", _history.Now);

    private async Task<IReadOnlyList<OperationReport>> WrittenAsync() =>
        [.. (await _store.ListAsync(StoreKeys.History, Token)).Entries.Select(e => OperationHistory.FromJson(e.Value)!)];
}
