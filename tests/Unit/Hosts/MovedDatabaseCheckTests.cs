using PgCluster.Engine.Cluster;
using PgCluster.Hosts;

namespace PgCluster.Tests.Unit.Hosts;

public sealed class MovedDatabaseCheckTests
{
    [Theory]
    [InlineData(null, "shop", "shop2", false)]
    [InlineData("Pending", "shop", "shop2", false)]
    [InlineData("Active", "shop", "shop", false)]
    [InlineData("Active", "shop", "shop2", true)]
    [InlineData("Active", "shop", "crm", true)]
    [InlineData("Active", "shop2", "shop", false)]
    [InlineData("Active", "shop2", "shop2", false)]
    public void The_name_of_a_moved_database_can_change_only_back(string? state, string present, string wanted, bool isRefused)
    {
        var move = state is null ? null : new Redirect(Guid.Empty, Enum.Parse<RedirectState>(state), "pg01", 5432, "shop2", "shop");

        var check = MovedDatabaseCheck.Judge(move, wanted, [wanted, present]);

        Assert.Equal(isRefused ? CheckStatus.Failed : null, check?.Status);
    }

    [Theory]
    [InlineData("shop", false)]
    [InlineData("shop2", true)]
    public void Without_etcd_the_name_cannot_change(string wanted, bool isRefused) =>
        Assert.Equal(isRefused ? CheckStatus.Failed : null, MovedDatabaseCheck.JudgeWithoutStore(wanted, ["shop"])?.Status);

    [Fact]
    public void The_source_of_a_second_move_is_refused()
    {
        var first = new Redirect(Guid.Empty, RedirectState.Active, "pg01", 5432, "shop2", "shop");
        var second = first with { Database = "shop3", SourceDatabase = "shop2", Before = first };

        Assert.Equal(CheckStatus.Failed, MovedDatabaseCheck.Judge(second, "shop2", ["shop"])?.Status);
    }
}
