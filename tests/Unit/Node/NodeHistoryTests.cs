using PgCluster.Engine.Cluster;
using PgCluster.Engine.Node;
using PgCluster.Engine.Store;
using PgCluster.Tests.Unit.Leadership;
using PgCluster.Tests.Unit.Support;

namespace PgCluster.Tests.Unit.Node;

/// <summary>An agent's automatic actions are written to the history once, even after an etcd outage.</summary>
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
    public async Task Entries_queued_during_an_etcd_outage_are_written_afterwards()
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
    public async Task A_repeated_finding_is_written_once_per_term_and_cause()
    {
        foreach (var about in new[] { "term 1 no space", "term 1 no space", "term 1 no slot", "term 2 no slot", "term 2 no slot" })
        {
            _history.AddOnce(Report("rejoin"), about);
            await _history.WriteAsync(Token);
        }

        Assert.Equal(3, (await WrittenAsync()).Count);
    }

    [Fact]
    public async Task A_finding_shared_by_several_agents_is_written_once()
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
