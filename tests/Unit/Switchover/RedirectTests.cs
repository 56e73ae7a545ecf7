using PgCluster.Engine.Cluster;
using PgCluster.Engine.Store;

namespace PgCluster.Tests.Unit.Switchover;

public sealed class RedirectTests
{
    [Theory]
    [InlineData("a", "a", false)]
    [InlineData("ba", "a", false)]
    [InlineData("b", "b", false)]
    [InlineData("bc", "a", true)]
    [InlineData("", "a", true)]
    public void A_redirect_moves_from_a_read_only_server_to_the_only_writable_one(string writable, string host, bool noPrimary)
    {
        var standing = new Redirect(Guid.Empty, RedirectState.Active, "a", 1, "new", "old") { NoPrimary = !noPrimary };

        var next = standing.AtPrimary([.. writable.Select(h => new PrimaryAddress($"{h}", 1))]);

        Assert.Equal((host, noPrimary), (next.Host, next.NoPrimary));
    }

    [Fact]
    public void Json_is_read_back_as_it_was_written()
    {
        var redirect = new Redirect(
            Guid.Parse("11111111-2222-3333-4444-555555555555"), RedirectState.Active, "db.new", 5433, "orders2", "orders");

        Assert.Equal(
            """{"run_id":"11111111-2222-3333-4444-555555555555","state":"Active","host":"db.new","port":5433,"""
            + "\"database\":\"orders2\",\"source_database\":\"orders\"}",
            redirect.ToJson());
        Assert.Equal(redirect, Redirect.FromJson(redirect.ToJson()));
    }

    // An incomplete record must be rejected, or poolers would point to an invalid target.
    [Theory]
    [InlineData(null)]
    [InlineData("")]
    [InlineData("{}")]
    [InlineData("db.new:5433")]
    [InlineData("""{"state":"Later","host":"h","port":5432,"database":"d","source_database":"s"}""")]
    [InlineData("""{"state":"Active","host":"","port":5432,"database":"d","source_database":"s"}""")]
    [InlineData("""{"state":"Active","host":"h x","port":5432,"database":"d","source_database":"s"}""")]
    [InlineData("""{"state":"Active","host":"h","port":0,"database":"d","source_database":"s"}""")]
    [InlineData("""{"state":"Active","host":"h","port":5432,"source_database":"s"}""")]
    [InlineData("""{"state":"Active","host":"h","port":5432,"database":"d"}""")]
    public void An_invalid_or_incomplete_redirect_parses_to_null(string? json) => Assert.Null(Redirect.FromJson(json));
}
