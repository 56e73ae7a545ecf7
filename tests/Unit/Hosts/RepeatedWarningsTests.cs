using PgCluster.Hosts;

namespace PgCluster.Tests.Unit.Hosts;

public sealed class RepeatedWarningsTests
{
    [Fact]
    public void Only_warnings_that_differ_in_nothing_but_the_pooler_are_joined()
    {
        string[] evidence = ["pooler a runs 1.18", "etcd is old", "pooler b runs 1.18", "pooler c runs 1.24"];

        var joined = RepeatedWarnings.Join(evidence.Select(text => new PreflightCheck("PoolerDefects", CheckStatus.Warning, text)));

        Assert.Equal(["each of the poolers a, b runs 1.18", "etcd is old", "pooler c runs 1.24"], joined.Select(check => check.Evidence));
    }
}
