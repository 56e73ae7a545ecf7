using PgCluster.Adapters.Postgres;

namespace PgCluster.Tests.Unit.Postgres;

public sealed class ListenAddressesTests
{
    [Theory]
    [InlineData("*", "10.0.0.1", "10.0.0.2", null)]
    [InlineData("localhost, 0.0.0.0", "10.0.0.1", "10.0.0.2", null)]
    [InlineData("127.0.0.1", "127.0.0.1", "127.0.0.1", null)]
    [InlineData("10.0.0.1", "10.0.0.1", "10.0.0.2", "10.0.0.2")]
    [InlineData("localhost,10.0.0.1", "10.0.0.1", "10.0.0.2", "localhost, 10.0.0.2")]
    [InlineData("localhost,192.168.0.1", "pg01.example.com", "pg02.example.com", "localhost, pg02.example.com")]
    [InlineData("127.0.0.1", "localhost", "127.0.0.1", "127.0.0.1")]
    public void A_base_backup_listens_on_its_own_address_instead_of_that_of_its_source(
        string source, string sourceHost, string ownHost, string? expected) =>
        Assert.Equal(expected, ListenAddresses.ForCopy(source, sourceHost, ownHost));

    [Theory]
    [InlineData("listen_addresses = '10.0.0.1,127.0.0.1' # own\n", "listen_addresses = '127.0.0.1, 10.0.0.4' # own\n")]
    [InlineData("listen_addresses = '*'\n", "listen_addresses = '*'\n")]
    [InlineData("#listen_addresses = 'localhost'\n", "#listen_addresses = 'localhost'\n")]
    public void A_copied_file_gets_the_address_of_the_new_host(string text, string expected) =>
        Assert.Equal(expected, ListenAddresses.InCopy(text, "10.0.0.4"));
}
