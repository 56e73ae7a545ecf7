using PgCluster.Hosts;

namespace PgCluster.Tests.Unit.Hosts;

public sealed class HostChecksTests
{
    private const string NewHost = """
        Welcome to pg01!
        address=10.0.0.11
        time=1000
        system=Debian GNU/Linux 12 (bookworm)
        family=debian
        systemd=yes
        architecture=amd64
        offer=postgresql-15 15.18-0+deb12u1
        offer=pgbouncer 1.18.0-1+deb12u1
        offer=etcd-server 3.4.23-4+b4
        default=postgresql-15
        port=22

        """;

    private static readonly HostNeeds Needs = new(15, ["amd64"], Authority: "ours")
    {
        Pooler = true, Etcd = true, NewServerPort = 5432, Ports = [8432, 8433, 6432, 2379, 2380],
    };

    // Each row replaces one text in the survey of a new host. The certificates dGhlaXJz and b3Vycw== are "theirs" and "ours" in base64.
    [Theory]
    [InlineData("port=22", "port=22", "")]
    [InlineData("\n", "\r\n", "")]
    [InlineData("family=debian", "family=ubuntu debian", "")]
    [InlineData("family=debian", "family=rhel fedora", "HostSystem")]
    [InlineData("systemd=yes", "", "HostSystem")]
    [InlineData("port=22", "old_processor=yes", "HostSystem")]
    [InlineData("address=10.0.0.11", "address=127.0.0.1", "HostAddress")]
    [InlineData("time=1000", "time=700", "HostClock")]
    [InlineData("time=1000", "", "HostClock")]
    [InlineData("amd64", "arm64", "HostPackages")]
    [InlineData("postgresql-15 ", "postgresql-16 ", "HostPackages")]
    [InlineData("1.18.0", "1.16.1", "HostPackages")]
    [InlineData("3.4.23-4+b4", "3.3.25+dfsg-7", "HostPackages")]
    [InlineData("offer=etcd-server", "", "HostPackages")]
    [InlineData("port=22", "port=6432", "HostUnused")]
    [InlineData("port=22", "instance=15/main 5432", "HostUnused")]
    [InlineData("port=22", "instance=15/other 5433", "")]
    [InlineData("port=22", "used=/etc/pgcluster/cluster.toml\ntls/ca.pem=dGhlaXJz", "HostUnused")]
    [InlineData("port=22", "used=/etc/pgcluster/cluster.toml\nport=5432\ntls/ca.pem=b3Vycw==", "")]
    public void A_host_is_judged_by_its_survey(string line, string replacement, string failed)
    {
        var host = Survey("pg01", NewHost.Replace(line, replacement, StringComparison.Ordinal));

        Assert.Equal(failed, Failed([HostChecks.Access(host), .. HostChecks.Run(host, Needs)]));
    }

    // Each server reports "is in recovery|system identifier".
    [Theory]
    [InlineData("f|7", "t|7", "")]
    [InlineData("t|7", "t|7", "OnePrimary")]
    [InlineData("f|7", "f|7", "OnePrimary")]
    [InlineData("f|7", "t|8", "OneSystem")]
    [InlineData("f|7", "no answer", "OneServer")]
    public void Only_a_primary_with_its_standbys_is_adopted(string first, string second, string failed) =>
        Assert.Equal(failed, Failed(RunningServerChecks.OneCluster([Survey("pg01", Server(first)), Survey("pg02", Server(second))])));

    [Theory]
    [InlineData(false, "AgentRole")]
    [InlineData(true, "")]
    public void The_agents_role_may_exist_only_from_an_earlier_run(bool isContinued, string failed) =>
        Assert.Equal(failed, Failed(RunningServerChecks.Adoptable(Survey("pg01", "database=shop\nrole=pgcluster"), "shop", isContinued)));

    private static string Server(string recoveryAndSystem) =>
        $"server=5432|150018|{recoveryAndSystem}|/srv/data|/etc/postgresql/15/main/postgresql.conf";

    private static HostSurvey Survey(string name, string report) =>
        new(SshTarget.Parse(name), report, DateTimeOffset.FromUnixTimeSeconds(1000));

    private static string Failed(IEnumerable<PreflightCheck> checks) =>
        string.Join(' ', checks.Where(check => check.Status == CheckStatus.Failed).Select(check => check.Name));
}
