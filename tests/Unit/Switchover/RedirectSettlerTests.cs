using Microsoft.Extensions.Logging.Abstractions;
using NSubstitute;
using NSubstitute.ExceptionExtensions;
using PgCluster.Engine.Cluster;
using PgCluster.Engine.Features.Switchover;
using PgCluster.Engine.Ports;
using PgCluster.Engine.Store;
using PgCluster.Tests.Unit.Support;

namespace PgCluster.Tests.Unit.Switchover;

public sealed class RedirectSettlerTests
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(25);
    private static readonly Redirect Pending = new(
        Guid.Parse("11111111-2222-3333-4444-555555555555"), RedirectState.Pending, "db.new", 5432, "orders", "orders");

    private readonly FakeTimeProvider _time = new();
    private readonly IPostgresServer _server = ServerSubstitute.Create();
    private readonly IClusterStore _store = Substitute.For<IClusterStore>();
    private readonly List<(StoreCondition Condition, StoreOperation Operation)> _written = [];
    private readonly RedirectSettler _settler;

    public RedirectSettlerTests()
    {
        _settler = new RedirectSettler(_server, _store, Patience, _time, NullLogger.Instance);
        _store.CommitAsync(default!, default!, default).ReturnsForAnyArgs(call =>
        {
            _written.Add((call.Arg<IReadOnlyList<StoreCondition>>().Single(), call.Arg<IReadOnlyList<StoreOperation>>().Single()));
            Stands(call.Arg<IReadOnlyList<StoreOperation>>().Single() is StoreOperation.Put put ? put.Value : null);
            return new StoreCommit(true, 8);
        });
        Stands(Pending.ToJson());
    }

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_redirect_is_activated_after_the_cutover_even_while_the_lock_is_held()
    {
        Points(SourcePointer.UseNextDatabase);

        await _settler.ReconcileAsync(locked: true, Token);
        await _settler.ReconcileAsync(locked: true, Token);

        var (condition, operation) = Assert.Single(_written);
        Assert.Equal(new StoreCondition.ModRevisionIs(StoreKeys.Redirect, 7), condition);
        Assert.Equal(new StoreOperation.Put(StoreKeys.Redirect, (Pending with { State = RedirectState.Active }).ToJson()), operation);
    }

    [Fact]
    public async Task An_aborted_redirect_is_withdrawn_after_the_lock_stays_free_for_the_grace_period()
    {
        Points("idle");
        await _settler.ReconcileAsync(locked: false, Token);
        _time.Advance(Patience - TimeSpan.FromSeconds(1));
        await _settler.ReconcileAsync(locked: true, Token);
        _time.Advance(TimeSpan.FromSeconds(1));
        await _settler.ReconcileAsync(locked: false, Token);
        _time.Advance(Patience - TimeSpan.FromTicks(1));
        await _settler.ReconcileAsync(locked: false, Token);
        Assert.Empty(_written);

        _time.Advance(TimeSpan.FromTicks(1));
        await _settler.ReconcileAsync(locked: false, Token);

        Assert.Equal(new StoreOperation.Delete(StoreKeys.Redirect), Assert.Single(_written).Operation);
    }

    [Fact]
    public async Task The_grace_period_restarts_for_a_new_run()
    {
        Points("idle");
        await _settler.ReconcileAsync(locked: false, Token);
        _time.Advance(Patience);
        Stands((Pending with { RunId = Guid.NewGuid() }).ToJson());

        await _settler.ReconcileAsync(locked: false, Token);

        Assert.Empty(_written);
    }

    [Fact]
    public async Task An_unreadable_pointer_changes_nothing_and_does_not_throw()
    {
        _server.Queries.ReadPointerAsync("orders", Arg.Any<CancellationToken>())
            .ThrowsAsync(new PgClusterException(Reason.PostgresUnavailable, "no answer"));
        await _settler.ReconcileAsync(locked: false, Token);
        _time.Advance(Patience);

        await _settler.ReconcileAsync(locked: false, Token);

        Assert.Empty(_written);
    }

    [Fact]
    public async Task The_server_is_not_queried_without_a_pending_redirect()
    {
        Stands(null);
        await _settler.ReconcileAsync(locked: false, Token);
        Stands((Pending with { State = RedirectState.Active }).ToJson());
        await _settler.ReconcileAsync(locked: false, Token);

        Assert.Empty(_server.Queries.ReceivedCalls());
        Assert.Empty(_written);
    }

    private void Points(string state) =>
        _server.Queries.ReadPointerAsync("orders", Arg.Any<CancellationToken>()).Returns(new SourcePointer(state, Pending.RunId));

    private void Stands(string? json) => _store.GetAsync(StoreKeys.Redirect, Arg.Any<CancellationToken>())
        .Returns(json is null ? null : new StoreEntry(StoreKeys.Redirect, json, 5, 7, 2));
}
