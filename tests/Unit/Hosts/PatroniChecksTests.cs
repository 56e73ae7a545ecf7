using PgCluster.Hosts;

namespace PgCluster.Tests.Unit.Hosts;

public sealed class PatroniChecksTests
{
    private const string Unit = "patroni_unit=patroni.service";

    [Theory]
    [InlineData("{}", Unit, "")]
    [InlineData("{}", "", "PatroniService")]
    [InlineData("{}", Unit + "\npatroni_dependent=pgbouncer.service", "PatroniService")]
    [InlineData("{}", Unit + "\npatroni_reader=vip-manager", "PatroniClients")]
    [InlineData("{}", Unit + "\npatroni=Cg==", "PatroniMembers")]
    [InlineData("""{ "access": 401 }""", Unit, "PatroniService")]
    [InlineData("""{ "name": "db 1" }""", Unit, "PatroniMembers")]
    public void A_host_needs_one_Patroni_that_can_be_paused_and_stopped_alone(string facts, string lines, string failed)
    {
        var member = new PatroniHosts { Facts = facts, Lines = lines }.Members[0];

        Assert.Equal(failed, string.Concat(PatroniChecks.OfHost(member).Select(check => check.Name)));
    }

    [Fact]
    public void The_error_of_a_Patroni_that_cannot_be_read_is_shown()
    {
        var member = PatroniHosts.Printing("Traceback:\nPermissionError: /etc/patroni/key.pem\n");

        Assert.EndsWith("PermissionError: /etc/patroni/key.pem", Assert.Single(PatroniChecks.OfHost(member)).Evidence);
    }

    [Theory]
    [InlineData(3, "{}", "")]
    [InlineData(2, "{}", "has the members db1, db2, db3, but these hosts run db1, db2")]
    [InlineData(3, """{ "is_citus": true }""", "a part of Citus")]
    [InlineData(3, """{ "dynamic": { "standby_cluster": { "host": "10.1.0.1" } } }""", "a standby cluster")]
    public void The_hosts_must_be_all_members_of_an_ordinary_cluster(int listed, string facts, string expected)
    {
        var failures = PatroniChecks.OfCluster(new PatroniHosts { Facts = facts }.Members[..listed]).ToList();

        Assert.Equal(expected.Length == 0 ? 0 : 1, failures.Count);
        Assert.All(failures, check => Assert.Contains(expected, check.Evidence));
    }
}
