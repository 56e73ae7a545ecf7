using PgCluster.Engine.Configuration;
using PgCluster.Engine.Operations;
using PgCluster.Engine.Store;

namespace PgCluster.Tests.Unit.Health;

public sealed class HostLossTests
{
    /// <param name="hosts">The host of each member; in upper case if the member does not respond.</param>
    [Theory]
    [InlineData("abc", CheckStatus.Passed)]
    [InlineData("abC", CheckStatus.Failed)]
    [InlineData("abCd", CheckStatus.Failed)]
    [InlineData("abcdE", CheckStatus.Warning)]
    [InlineData("aab", CheckStatus.Warning)]
    [InlineData("a", CheckStatus.Warning)]
    [InlineData("ABC", CheckStatus.Warning)]
    [InlineData(null, CheckStatus.Warning)]
    public void Only_lost_redundancy_fails(string? hosts, CheckStatus expected)
    {
        var config =
            new ClusterConfig { Name = "c", Nodes = [new() { Name = "pg01", Host = "a", Agent = new("a", 1), Http = new("a", 2) }] };
        var members = hosts?.Select((host, i) => new StoreMember($"{i}", $"m{i}", $"{host}", char.IsLower(host))).ToList();

        Assert.Equal(expected, Assert.Single(HostLossCheck.Run(members, config)).Status);
    }
}
