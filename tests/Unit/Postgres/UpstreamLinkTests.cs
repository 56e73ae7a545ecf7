using PgCluster.Adapters.Postgres;
using PgCluster.Engine.Cluster;

namespace PgCluster.Tests.Unit.Postgres;

public sealed class UpstreamLinkTests
{
    private static readonly LocalPostgresOptions Options = new() { NodeName = "pg02", DataDirectory = "/nowhere" };

    [Fact]
    public void Base_backup_and_rewind_connections_have_a_TCP_timeout_of_thirty_seconds()
    {
        var link = new UpstreamLink(Options, new UpstreamAddress("pg01", "10.0.0.1", 5433), "host=10.0.0.1 user=replicator password=hush");

        foreach (var (info, _) in new[] { link.ReplicationArguments("copy"), link.SuperuserArguments("rewind") })
        {
            Assert.EndsWith(
                "connect_timeout=10 keepalives_idle=10 keepalives_interval=2 keepalives_count=9 tcp_user_timeout=30000", info,
                StringComparison.Ordinal);
        }
    }

    [Fact]
    public void TCP_settings_of_an_operator_are_kept()
    {
        var link = new UpstreamLink(
            Options, new UpstreamAddress("pg01", "10.0.0.1", 5433), "host=10.0.0.1 keepalives_idle=3 tcp_user_timeout=9000");

        var info = ConnectionInfo.TryParse(link.ReplicationArguments("copy").ConnectionInfo)!;
        Assert.Equal(("3", "2", "9000"), (info["keepalives_idle"], info["keepalives_interval"], info["tcp_user_timeout"]));
    }

    [Fact]
    public void Options_of_an_operator_are_combined_with_the_session_options()
    {
        UpstreamLink Link(string info) => new(Options, new UpstreamAddress("pg01", "10.0.0.1", 5433), info);

        var (info, environment) = Link("host=10.0.0.1").ReplicationArguments("copy");
        Assert.Null(ConnectionInfo.TryParse(info)!["options"]);
        Assert.Equal(OwnSession.Options, environment["PGOPTIONS"]);
        Assert.Equal($"-c wal_sender_timeout=5s {OwnSession.Options}", ConnectionInfo.TryParse(
            Link("host=10.0.0.1 options='-c wal_sender_timeout=5s'").ReplicationArguments("copy").ConnectionInfo)!["options"]);
    }

    [Theory]
    [InlineData("host=10.0.0.1 sslrootcert=system", "SSL Mode=VerifyFull", false)]
    [InlineData("host=10.0.0.1 sslrootcert=/ca.pem sslmode=verify-ca", "SSL Mode=VerifyCA", true)]
    [InlineData("host=10.0.0.1 sslrootcert=/ca.pem", "Root Certificate=/ca.pem", true)]
    public void The_root_certificate_value_system_is_not_treated_as_a_file(string info, string expected, bool hasFile)
    {
        var text = new UpstreamLink(Options, new UpstreamAddress("pg01", "10.0.0.1", 5433), "host=10.0.0.1")
            .Build(ConnectionInfo.TryParse(info)!, "postgres");

        Assert.Contains(expected, text, StringComparison.Ordinal);
        Assert.Equal(hasFile, text.Contains("Root Certificate=", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData(13, false, false)]
    [InlineData(14, true, false)]
    [InlineData(16, true, false)]
    [InlineData(17, true, true)]
    [InlineData(18, true, true)]
    public void A_session_sets_only_parameters_that_the_server_version_supports(int major, bool idle, bool transaction)
    {
        var sql = OwnSession.StatementFor(major) ?? "";
        Assert.Equal((idle, transaction), (sql.Contains("idle_session_timeout", StringComparison.Ordinal),
            sql.Contains("transaction_timeout", StringComparison.Ordinal)));
    }
}
