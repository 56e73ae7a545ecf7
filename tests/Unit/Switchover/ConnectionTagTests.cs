using PgCluster.Engine.Switchover;
using PgCluster.Switchover;

namespace PgCluster.Tests.Unit.Switchover;

public sealed class ConnectionTagTests
{
    [Fact]
    public void The_tag_has_the_expected_format()
    {
        var tag = new ConnectionTag { Version = "v0.31.0", Type = 'A', Id = Guid.Empty };

        Assert.Equal("GoAlert v0.31.0 SWO:A:AAAAAAAAAAAAAAAAAAAAAA", tag.Format("GoAlert"));
        Assert.Equal(
            "GoAlert v0.31.0 SWO:A:EREREREREREREREREREREQ",
            (tag with { Id = Guid.Parse("11111111-1111-1111-1111-111111111111") }).Format("GoAlert"));
        Assert.Contains(
            "the type '0' is not a letter from A to D", Assert.Throws<PgClusterException>(() => (tag with { Type = '0' }).Format()).Message,
            StringComparison.Ordinal);
    }

    [Theory]
    [InlineData('A', false)]
    [InlineData('B', false)]
    [InlineData('C', true)]
    [InlineData('D', true)]
    public void A_tag_round_trips(char type, bool isNext)
    {
        var tag = new ConnectionTag { Version = "1.0.0", Type = type, Id = Guid.Parse("01234567-89ab-cdef-0123-456789abcdef") };

        Assert.Equal(tag, ConnectionTag.Parse(tag.Format()));
        Assert.Equal(isNext, ConnectionTag.IsNext(type));
    }

    [Theory]
    [InlineData("GoAlert", 24)]
    [InlineData("PgCluster", 22)]
    [InlineData("ABCDEFGHIJKLMNOPQRST", 11)]
    public void The_version_is_truncated_to_fit_the_application_name(string product, int length)
    {
        var name = new ConnectionTag { Version = new string('9', 40), Type = 'D', Id = Guid.NewGuid() }.Format(product);

        Assert.True(name.Length <= 61, name);
        Assert.Equal(length, ConnectionTag.Parse(name, product).Version.Length);
    }

    [Theory]
    [InlineData("", "it does not begin with 'PgCluster'")]
    [InlineData("GoAlert v1 SWO:A:AAAAAAAAAAAAAAAAAAAAAA", "it does not begin with 'PgCluster'")]
    [InlineData("PgClusterv1 SWO:A:AAAAAAAAAAAAAAAAAAAAAA", "it does not begin with 'PgCluster'")]
    [InlineData("PgCluster v1", "it does not have the form")]
    [InlineData("PgCluster v1 SWO:A", "it does not have the form")]
    [InlineData("PgCluster v1 x SWO:A:AAAAAAAAAAAAAAAAAAAAAA", "it does not have the form")]
    [InlineData("PgCluster  SWO:A:AAAAAAAAAAAAAAAAAAAAAA", "it does not have the form")]
    [InlineData("PgCluster v1 SWX:A:AAAAAAAAAAAAAAAAAAAAAA", "its third field begins with 'SWX:'")]
    [InlineData("PgCluster v1 SWO:E:AAAAAAAAAAAAAAAAAAAAAA", "the type 'E' is not")]
    [InlineData("PgCluster v1 SWO::AAAAAAAAAAAAAAAAAAAAAA", "the type '' is not")]
    [InlineData("PgCluster v1 SWO:AB:AAAAAAAAAAAAAAAAAAAAAA", "the type 'AB' is not")]
    [InlineData("PgCluster v1 SWO:A:AAAA", "the id is not 16 bytes")]
    [InlineData("PgCluster v1 SWO:A:", "the id is not 16 bytes")]
    [InlineData("PgCluster v1 SWO:A:AAAAAAAAAAAAAAAAAAAA!!", "the id is not 16 bytes")]
    public void An_invalid_tag_is_refused_with_the_cause(string name, string expected)
    {
        Assert.Null(ConnectionTag.TryParse(name, ConnectionTag.DefaultProduct, out var error));
        Assert.StartsWith(expected, error, StringComparison.Ordinal);
        Assert.Equal(Reason.InvalidArgument, Assert.Throws<PgClusterException>(() => ConnectionTag.Parse(name)).Reason);
    }

    [Theory]
    [InlineData("", "1.0")]
    [InlineData("two words", "1.0")]
    [InlineData("ABCDEFGHIJKLMNOPQRSTU", "1.0")]
    [InlineData("PgCluster", "")]
    [InlineData("PgCluster", "1.0 beta")]
    [InlineData("PgCluster", "1.0\u00e9")]
    public void A_tag_that_could_not_be_parsed_is_not_formatted(string product, string version) =>
        Assert.Throws<PgClusterException>(() => new ConnectionTag { Version = version, Type = 'A', Id = Guid.Empty }.Format(product));
}
