using PgCluster.Handoff;
using PgCluster.Handoff.Linux;

namespace PgCluster.Tests.Unit.Handoff;

public sealed class HandoffOptionsTests
{
    [Theory]
    [InlineData("1")]
    [InlineData("4711")]
    [InlineData("3f2c.pg-01_b")]
    public void An_id_that_is_safe_in_a_file_name_is_accepted(string id) => new HandoffOptions { Directory = "/run/x", Id = id }.Validate();

    [Theory]
    [InlineData("")]
    [InlineData(" ")]
    [InlineData(".")]
    [InlineData("..")]
    [InlineData("../up")]
    [InlineData("a/b")]
    [InlineData("a\0b")]
    [InlineData("-a")]
    [InlineData("ä")]
    [InlineData("0123456789012345678901234567890123456789012345678901234567890123456789")]
    public void An_id_that_is_unsafe_in_a_file_name_is_refused(string id) =>
        Assert.ThrowsAny<ArgumentException>(() => new HandoffOptions { Directory = "/run/x", Id = id }.Validate());

    [Theory]
    [InlineData(0)]
    [InlineData(-1)]
    [InlineData(86401)]
    public void An_upgrade_timeout_out_of_range_is_refused(int seconds)
    {
        var error = Assert.Throws<ArgumentException>(
            () => new HandoffOptions { Directory = "/run/x", Id = "a", UpgradeTimeout = TimeSpan.FromSeconds(seconds) }.Validate());

        Assert.Contains("UpgradeTimeout", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void The_upgrade_timeout_defaults_to_one_minute() =>
        Assert.Equal(TimeSpan.FromMinutes(1), new HandoffOptions { Directory = "/run/x", Id = "a" }.UpgradeTimeout);

    [Theory]
    [InlineData(1000u, 1000u, true)]
    [InlineData(1000u, 0u, true)]
    [InlineData(0u, 0u, true)]
    [InlineData(0u, 1000u, false)]
    [InlineData(1000u, 1001u, false)]
    public void Only_the_same_user_and_root_are_trusted(uint own, uint peer, bool trusted) =>
        Assert.Equal(trusted, new PeerCredentials(1, peer).IsTrustedBy(own));
}
