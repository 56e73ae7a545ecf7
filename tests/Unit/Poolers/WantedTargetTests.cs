using PgCluster.Engine.Cluster;
using PgCluster.Engine.Store;

namespace PgCluster.Tests.Unit.Poolers;

public sealed class WantedTargetTests
{
    private const string Key = "/master";

    private static readonly Redirect Pending = new(
        Guid.Parse("11111111-2222-3333-4444-555555555555"), RedirectState.Pending, "db.new", 5433, "orders2", "orders");
    private static readonly Redirect Active = Pending with { State = RedirectState.Active };
    private static readonly PoolerTarget Primary = new(new PrimaryAddress("10.0.0.1", 5432));
    private static readonly PoolerTarget Other = new(new PrimaryAddress("db.new", 5433), "orders2", "orders");

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public static IEnumerable<ITheoryDataRow> Wanted => new TheoryData<string?, string?, WantedTarget>
    {
        { "10.0.0.1", null, new(9, Primary) },
        { "10.0.0.1", Pending.ToJson(), new(9, Primary, Pending) },
        { "10.0.0.1", Active.ToJson(), new(9, Other) { IsOutsideCluster = true } },
        { null, Active.ToJson(), new(9, Other) { IsOutsideCluster = true } },
        { "no host", Active.ToJson(), new(9, Other) { IsOutsideCluster = true } },
        { "10.0.0.1", (Active with { InCluster = true }).ToJson(), new(9, Other with { Address = Primary.Address }) },
        { null, null, new(9, null, null, "etcd has no valid primary address at revision 5: the key is absent") },
        { "no host", Pending.ToJson(), new(9, null, Pending, "etcd has no valid primary address at revision 5: the key is 'no host'") },
        { "10.0.0.1", "{", new(9, null, null, "the redirect in etcd cannot be parsed (revision 9)") },
        { "10.0.0.1", "", new(9, null, null, "the redirect in etcd cannot be parsed (revision 9)") },
    };

    [Theory]
    [MemberData(nameof(Wanted))]
    internal void The_active_redirect_outranks_the_primary(string? primary, string? redirect, WantedTarget expected) =>
        Assert.Equal(expected, WantedTarget.Decide(new KeyedValue(Key, primary, 5), new KeyedValue(StoreKeys.Redirect, redirect, 9)));

    [Fact]
    public void A_redirect_with_an_unchanged_database_name_replaces_no_name() =>
        Assert.Null((Active with { Database = "orders" }).Target.InsteadOf);

    [Fact]
    public async Task No_target_is_yielded_before_both_keys_are_known() => Assert.Equal(
        [new WantedTarget(9, Other) { IsOutsideCluster = true }],
        await Stream(new(Key, "10.0.0.1", 5), new(StoreKeys.Redirect, Active.ToJson(), 9)).AsWantedTargets(Key, Token).ToListAsync(Token));

    [Fact]
    public async Task A_new_primary_takes_effect_only_after_the_redirect_is_removed() => Assert.Equal(
        [new(9, Other) { IsOutsideCluster = true }, new WantedTarget(12, new PoolerTarget(new PrimaryAddress("10.0.0.2", 5432)))],
        await Stream(
            new(StoreKeys.Redirect, Active.ToJson(), 9), new(Key, "10.0.0.1", 5), new(Key, "10.0.0.2", 10),
            new(StoreKeys.Redirect, null, 12))
            .AsWantedTargets(Key, Token).ToListAsync(Token));

    [Fact]
    public void An_entry_that_still_points_to_the_source_database_is_a_mismatch()
    {
        PoolerDatabase[] databases =
        [
            new("orders", "db.new", 5433, "orders", null, 0, false, false),
            new("pgbouncer", null, 6432, "pgbouncer", "statement", 0, false, false),
        ];

        Assert.Equal("orders at db.new:5433/orders", Other.DescribeMismatches(databases));
        Assert.Equal("", (Other with { InsteadOf = null }).DescribeMismatches(databases));
        Assert.Equal("orders at db.new:5433/orders", Primary.DescribeMismatches(databases));
    }

    private static IAsyncEnumerable<KeyedValue> Stream(params KeyedValue[] values) => values.ToAsyncEnumerable();
}
