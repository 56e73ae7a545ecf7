using PgCluster.Agent.Commands;

namespace PgCluster.Tests.Unit.Commands;

public sealed class PasswordArgumentsTests
{
    [Theory]
    [InlineData("postgresql://app:hush@db1/shop", true)]
    [InlineData("postgresql://db1/shop?user=app&password=hush", true)]
    [InlineData("host=db1 user=app password=hush", true)]
    [InlineData("postgresql://app@db1:5433/shop", false)]
    [InlineData("postgresql://db1:5433/shop?application_name=a:b@c", false)]
    [InlineData("host=db1 user=app", false)]
    public void A_password_among_the_arguments_is_noticed(string uri, bool expected) =>
        Assert.Equal(expected, PasswordArguments.HasPassword(uri));
}
