using NSubstitute;
using PgCluster.Engine.Cluster;
using PgCluster.Engine.Node;
using PgCluster.Engine.Store;

namespace PgCluster.Tests.Unit.Node;

public sealed class ReportKeyTests : IAsyncDisposable
{
    private readonly IClusterStore _store = Substitute.For<IClusterStore>();
    private readonly ReportKey _key;

    public ReportKeyTests()
    {
        _store.GrantLeaseAsync(default, Token).ReturnsForAnyArgs(_ => Substitute.For<IStoreLease>());
        _key = new ReportKey("pg01", "here", TimeSpan.FromSeconds(10), _store, TimeProvider.System);
    }

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private int Writes => _store.ReceivedCalls().Count(call => call.GetMethodInfo().Name == nameof(IClusterStore.PutAsync));

    public ValueTask DisposeAsync() => _key.DisposeAsync();

    [Theory]
    [InlineData(4, NodeState.Running, 1)]
    [InlineData(5, NodeState.Running, 2)]
    [InlineData(-60, NodeState.Running, 2)]
    [InlineData(1, NodeState.Crashed, 2)]
    public async Task A_report_is_written_when_it_changes_or_is_half_a_lease_old(int seconds, NodeState state, int writes)
    {
        await _key.PutAsync(Report(0, NodeState.Running), Token);
        await _key.PutAsync(Report(seconds, state), Token);

        Assert.Equal(writes, Writes);
    }

    [Fact]
    public async Task An_unchanged_report_is_rewritten_after_a_transaction_with_a_different_one()
    {
        await _key.PutAsync(Report(0, NodeState.Running), Token);
        _ = _key.Put(Report(0, NodeState.Starting));
        await _key.PutAsync(Report(1, NodeState.Running), Token);

        Assert.Equal(2, Writes);
    }

    [Fact]
    public async Task The_same_report_is_written_again_under_a_new_lease()
    {
        await _key.PutAsync(Report(0, NodeState.Running), Token);
        await _key.DisposeAsync();
        await _key.PutAsync(Report(1, NodeState.Running), Token);

        Assert.Equal(2, Writes);
    }

    private static NodeReport Report(int seconds, NodeState state) =>
        new("pg01", new PostgresStatus { State = state }, "1", DateTimeOffset.UnixEpoch.AddSeconds(seconds));
}
