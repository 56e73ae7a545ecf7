using PgCluster.Adapters.Postgres;
using PgCluster.Engine.Cluster;

namespace PgCluster.Tests.Unit.Postgres;

public sealed class UpstreamLinkTests
{
    private static readonly LocalPostgresOptions Options = new() { NodeName = "pg02", DataDirectory = "/nowhere" };

    [Fact]
    public void A_program_that_copies_notices_within_half_a_minute_that_its_source_has_vanished()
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
    public void What_an_operator_has_set_for_it_stays()
    {
        var link = new UpstreamLink(
            Options, new UpstreamAddress("pg01", "10.0.0.1", 5433), "host=10.0.0.1 keepalives_idle=3 tcp_user_timeout=9000");

        var info = ConnectionInfo.TryParse(link.ReplicationArguments("copy").ConnectionInfo)!;
        Assert.Equal(("3", "2", "9000"), (info["keepalives_idle"], info["keepalives_interval"], info["tcp_user_timeout"]));
    }

    [Fact]
    public void Options_that_an_operator_gave_do_not_take_the_place_of_the_programs_own()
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
    public void The_machine_s_own_certificates_are_no_file(string info, string expected, bool hasFile)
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
    public void A_session_sets_no_more_than_its_server_knows(int major, bool idle, bool transaction)
    {
        var sql = OwnSession.StatementFor(major) ?? "";
        Assert.Equal((idle, transaction), (sql.Contains("idle_session_timeout", StringComparison.Ordinal),
            sql.Contains("transaction_timeout", StringComparison.Ordinal)));
    }
}
