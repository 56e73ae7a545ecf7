using PgCluster.Hosts;

namespace PgCluster.Tests.Unit.Hosts;

public sealed class SshTargetTests
{
    [Theory]
    [InlineData("pg01", "pg01", "pg01")]
    [InlineData(" pg01.example.org\r", "pg01", "pg01.example.org")]
    [InlineData("admin@pg01", "pg01", "admin@pg01")]
    [InlineData("ops@example.org@pg01", "pg01", "ops@example.org@pg01")]
    [InlineData("db=admin@10.0.0.11", "db", "admin@10.0.0.11")]
    [InlineData("fd00::11", null, "fd00::11")]
    public void A_target_has_a_node_name_and_a_destination(string text, string? name, string destination)
    {
        var target = SshTarget.Parse(text);

        Assert.Equal((name, destination), (target.Name, target.Destination));
        Assert.Equal(target, SshTarget.Parse(target.ToString()));
    }

    [Theory]
    [InlineData("")]
    [InlineData("=pg01")]
    [InlineData("admin@")]
    [InlineData("pg01:22")]
    [InlineData("pg01, pg02")]
    [InlineData("-v")]
    [InlineData("a=-v@pg01")]
    public void An_invalid_target_is_refused(string text) =>
        Assert.Equal(Reason.InvalidArgument, Assert.Throws<PgClusterException>(() => SshTarget.Parse(text)).Reason);
}
