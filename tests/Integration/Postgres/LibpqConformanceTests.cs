using System.Net;
using System.Net.Sockets;
using System.Text.RegularExpressions;
using Npgsql;
using PgCluster.Adapters.Measurement;
using PgCluster.Adapters.Postgres;
using PgCluster.Engine.Cluster;
using PgCluster.Switchover;
using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Postgres;

/// <summary>The same connection string, variables and files for psql and for us: same outcome, server, database, user and TLS.</summary>
public sealed class LibpqConformanceTests(LibpqLab lab) : IClassFixture<LibpqLab>
{
    private const string Refused = "refused";
    private const string Tls = "postgresql://ann:hush@127.0.0.1:{tls}/postgres";
    private const string Plain = "postgresql://ann:hush@127.0.0.1:{plain}/postgres";
    private const string OtherName = "postgresql://ann:hush@127.0.0.2:{tls}/postgres";
    private const string NoPassword = "postgresql://ann@127.0.0.1:{tls}/postgres";
    private const string Client = "postgresql://client@127.0.0.1:{tls}/postgres?sslmode=require";
    private const string Encrypted = "tls postgres ann on";
    private const string Service = "[shop]\nhost=127.0.0.1\nport={tls}\nuser=ann\npassword=hush\ndbname=postgres\n";

    private const string Identity = """
        SELECT concat_ws(' ', current_setting('cluster_name'), current_database(), session_user, CASE WHEN ssl THEN 'on' ELSE 'off' END)
        FROM pg_stat_ssl WHERE pid = pg_backend_pid()
        """;

    // Every case gets the host and the port of a server of the lab, from one source or another.
    private static readonly (string Text, string Setup, string Expected)[] Table =
    [
        (Tls, "", Encrypted),
        (Plain, "", "plain postgres ann off"),

        // Where the connection goes.
        ("postgresql://ann:hush@127.0.0.1/postgres", "PGPORT={plain}", "plain postgres ann off"),
        ("postgresql://ann:hush@/postgres", "PGHOST=127.0.0.1|PGPORT={tls}", Encrypted),
        (Tls, "PGHOST=127.0.0.2|PGPORT={plain}|PGDATABASE=ann|PGUSER=bob|PGPASSWORD=wrong", Encrypted),
        ("host=127.0.0.1 port={tls}", "PGUSER=ann|PGPASSWORD=hush", "tls ann ann on"),
        ("postgresql://ann:hush@127.0.0.1:{tls}", "PGDATABASE=template1", "tls template1 ann on"),
        ("host=127.0.0.1 port={tls} user=ann password=hush dbname=''", "PGDATABASE=template1", "tls ann ann on"),
        ("postgresql://ann:hush@127.0.0.1:{tls},127.0.0.1:{plain}/postgres", "PGSSLMODE=require", Encrypted),
        ("postgresql://ann:hush@127.0.0.2:{tls}/postgres", "PGHOSTADDR=127.0.0.1", Encrypted),
        ("host={sockets} port={tls} user=ann dbname=postgres", "PGSSLMODE=verify-full", "tls postgres ann off"),

        // TLS.
        (Plain, "PGSSLMODE=verify-full|PGSSLROOTCERT={ca}", Refused),
        (Plain, "PGSSLMODE=require", Refused),
        (Plain, "PGREQUIRESSL=1", Refused),
        (Plain, "PGSSLMODE=requir", Refused),
        (Plain + "?ssl=true", "", Refused),
        (Plain + "?sslmode=prefer", "PGSSLMODE=require", "plain postgres ann off"),
        (Tls, "PGSSLMODE=disable", "tls postgres ann off"),
        (Tls, "PGSSLMODE=allow", "tls postgres ann off"),
        (Tls, "PGSSLMODE=verify-full|PGSSLROOTCERT={ca}", Encrypted),
        (Tls, "PGSSLMODE=verify-full|PGSSLROOTCERT={stranger}", Refused),
        (Tls, "PGSSLMODE=verify-full", Refused),
        (Tls, "PGSSLMODE=verify-ca", Refused),
        (OtherName, "PGSSLMODE=verify-full|PGSSLROOTCERT={ca}", Refused),
        (OtherName, "PGSSLMODE=verify-ca|PGSSLROOTCERT={ca}", Encrypted),
        (OtherName + "?sslmode=require&sslrootcert={ca}", "", Encrypted),
        (Tls + "?sslmode=require&sslrootcert={stranger}", "", Refused),
        (Tls + "?sslmode=require&sslrootcert={home}/missing", "", Encrypted),
        (Tls + "?sslmode=require", "PGSSLROOTCERT={stranger}", Refused),
        (Tls + "?sslmode=require", "~/.postgresql/root.crt=@{stranger}", Refused),
        (Tls + "?sslmode=verify-full", "~/.postgresql/root.crt=@{ca}", Encrypted),
        (Tls + "?sslmode=verify-full&sslrootcert={ca}", "PGSSLROOTCERT={stranger}", Encrypted),
        (Tls, "PGCHANNELBINDING=require", Encrypted),
        (Plain, "PGCHANNELBINDING=require", Refused),

        // Client certificates.
        (Client, "", Refused),
        (Client, "~/.postgresql/postgresql.crt=@{client.crt}|~/.postgresql/postgresql.key=@{client.key}", "tls postgres client on"),
        (Client + "&sslcert={client.crt}", "~/key=@{client.key}|PGSSLKEY={home}/key", "tls postgres client on"),
        (Client + "&sslcert={client.crt}&sslkey={home}/key", "~/key!=@{client.key}", Refused),
        (Client + "&sslcert={client.crt}", "", Refused),
        (Tls + "?sslmode=require&sslcert={home}/missing", "", Encrypted),

        // Passwords.
        (NoPassword, "", Refused),
        (NoPassword, "~/.pgpass=old-host:5432:postgres\n# note\n\n127.0.0.1:{tls}:postgres:ann:hush\r\n", Encrypted),
        (NoPassword, "~/.pgpass=*:{plain}:*:*:hush\n", Refused),
        (NoPassword, "~/.pgpass!=*:*:*:*:hush\n", Refused),
        (NoPassword, "~/.pgpass=*:*:*:*:hush\n|PGPASSWORD=wrong", Refused),
        (NoPassword, "~/.pgpass=*:*:*:*:wrong\n|~/other=*:*:*:*:hush|PGPASSFILE={home}/other", Encrypted),
        ("postgresql://bob@127.0.0.1:{tls}/postgres", "~/.pgpass=*:*:*:bob:a\\:b\\\\c\n", "tls postgres bob on"),

        // Services.
        ("service=shop", "~/.pg_service.conf=" + Service + "|PGPORT={plain}|PGUSER=bob", Encrypted),
        ("service=shop port={plain}", "~/pg_service.conf=" + Service, "plain postgres ann off"),
        ("host=127.0.0.1 port={tls}", "~/services=" + Service + "|PGSERVICEFILE={home}/services|PGSERVICE=shop", Encrypted),
        (Plain, "~/.pg_service.conf=[strict]\nsslmode=require\n|PGSERVICE=strict|PGSSLMODE=disable", Refused),
        (Tls, "PGSERVICE=missing", Refused),
        ("service=shop", "~/pg_service.conf=" + Service + "|PGSERVICEFILE={home}/missing", Refused),
    ];

    public static TheoryData<string, string, string> Cases => [.. Table];

    // A program that ignores a variable must not end up at a default port.
    public static TheoryData<string, string, string> CasesWithAnAddress => [.. Table.Where(c => Regex.IsMatch(c.Text, "{(tls|plain)}")
        && (c.Text.Contains("127.0.0.", StringComparison.Ordinal) || c.Text.Contains("{sockets}", StringComparison.Ordinal)))];

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [MemberData(nameof(Cases))]
    public async Task The_driver_and_pg_dump_connect_as_psql_does(string text, string setup, string expected)
    {
        var variables = lab.CreateEnvironment(setup);
        text = lab.Fill(text, variables["HOME"]!);
        Assert.Equal(expected, await AskPsqlAsync(text, variables));

        LibpqUri uri;
        NpgsqlDataSource source;
        try
        {
            uri = LibpqUri.Parse(text, new LibpqEnvironment(variables.GetValueOrDefault, variables["HOME"]!));
            source = SwitchoverDatabases.Build(uri, "test");
        }
        catch (PgClusterException e)
        {
            Assert.True(expected == Refused, e.Message);
            return;
        }

        await using var guard = source;
        Assert.All(uri.Servers, server => Assert.Contains(server.Port, new[] { lab.Tls.Port, lab.Plain.Port }));
        var asking = Sql.ScalarAsync(source, Identity, Token);
        Assert.Equal(expected, await Record.ExceptionAsync(() => asking) is NpgsqlException ? Refused : await asking);

        // psql substitutes for pg_dump and pg_restore, with the variables and the argument that they get.
        var inherited = ClientEnvironment.Of(uri).UnionBy(variables, variable => variable.Key).ToDictionary();
        Assert.Equal(expected, await AskPsqlAsync(ClientEnvironment.Database(uri), inherited));
    }

    /// <summary>Only in a process of its own does the driver see the variables too. The servers' logs tell who logged in.</summary>
    [Theory]
    [Trait("Run", "all")]
    [MemberData(nameof(CasesWithAnAddress))]
    public async Task The_command_line_connects_as_psql_does(string text, string setup, string expected)
    {
        var variables = lab.CreateEnvironment(setup);
        text = lab.Fill(text, variables["HOME"]!);
        var logs = new[] { lab.Tls, lab.Plain }.Select(s => (s.NodeName, s.LogFile, File.ReadAllText(s.LogFile).Length)).ToList();

        var result = await RunAsync(TestAgent.Path, ["switchover", "status", "--source", text, "--target", text], variables);

        var logins = logs.SelectMany(
            log => Regex.Matches(File.ReadAllText(log.LogFile)[log.Length..], @"authorized: user=(\S+) database=(\S+)(.*)")
                .Select(m => $"{log.NodeName} {m.Groups[2]} {m.Groups[1]} {(m.Groups[3].Value.Contains("SSL enabled") ? "on" : "off")}"));
        Assert.Equal(expected, logins.Distinct().SingleOrDefault() ?? Refused);
        Assert.DoesNotContain("   at ", result.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("sslmode=require", true)]
    [InlineData("sslmode=require sslrootcert={stranger}", false)]
    [InlineData("sslmode=verify-full sslrootcert=ca.crt", true)]
    [InlineData("sslmode=disable channel_binding=require", false)]
    public async Task The_agent_reads_primary_conninfo_by_the_same_rules(string settings, bool connects)
    {
        var link = new UpstreamLink(
            lab.Tls with { User = "ann", Password = "hush", ConnectTimeout = Poll.Budget },
            new UpstreamAddress("tls", "127.0.0.1", lab.Tls.Port),
            lab.Fill(settings, ""));

        var refusal = await Record.ExceptionAsync(() => link.ReadOwnSettingsAsync(Token));

        Assert.True(connects ? refusal is null : refusal is NpgsqlException, refusal?.ToString());
    }

    [Theory]
    [InlineData("scram-sha-256", true)]
    [InlineData("!password,!oauth", true)]
    [InlineData("md5,none", false)]
    [InlineData("!scram-sha-256", false)]
    public async Task Require_auth_is_honoured(string methods, bool connects)
    {
        var environment = new LibpqEnvironment(name => name == "PGREQUIREAUTH" ? methods : null, "/nonexistent");
        await using var source = SwitchoverDatabases.Build(LibpqUri.Parse(lab.Fill(Tls, ""), environment), "test");

        Assert.Equal(connects, await Record.ExceptionAsync(() => Sql.ScalarAsync(source, Identity, Token)) is null);
    }

    [Fact]
    public async Task Applications_and_the_write_gap_meter_skip_the_lines_of_a_password_file_that_libpq_skips()
    {
        var home = lab.CreateEnvironment("~/pgpass=old-host:5432:postgres\n*:*:*:ann:hush\n")["HOME"]!;
        var uri = lab.Fill(NoPassword + "?passfile={home}/pgpass", home);

        await using var source = SwitchoverDataSourceOptions.For(uri, null, "1").Current.Build();
        Assert.Equal(Encrypted, await Sql.ScalarAsync(source, Identity, Token));
        await using var load = await WriteLoad.StartAsync(new WriteGapOptions { Uri = uri, Writers = 1 }, TimeProvider.System, Token);
    }

    [Fact]
    public async Task No_timeout_of_the_driver_ends_a_statement_of_a_move()
    {
        var settings = SwitchoverDatabases.SettingsOf(LibpqUri.Parse(lab.Fill(Tls, "")));
        await using var replication = new Npgsql.Replication.LogicalReplicationConnection(settings.ConnectionString);
        await replication.Open(Token);

        Assert.Equal(Timeout.InfiniteTimeSpan, replication.CommandTimeout);
    }

    [Fact]
    public async Task Errors_of_the_driver_name_their_cause()
    {
        using var silent = new TcpListener(IPAddress.Loopback, 0);
        silent.Start();

        Assert.Contains("did not respond in time", await FailAsync($"postgresql://ann@{silent.LocalEndpoint}/x?connect_timeout=1"));
        Assert.Contains("check sslrootcert", await FailAsync(lab.Fill(Tls + "?sslmode=require&sslrootcert={stranger}", "")));

        static async Task<string> FailAsync(string uri)
        {
            await using var source = SwitchoverDatabases.Build(LibpqUri.Parse(uri), "test");
            return DriverError.Describe(await Assert.ThrowsAsync<NpgsqlException>(() => Sql.ScalarAsync(source, Identity, Token)));
        }
    }

    private static async Task<string> AskPsqlAsync(string text, Dictionary<string, string?> variables)
    {
        var result = await RunAsync(Path.Combine(PostgresBinaries.Find(null), "psql"), ["-XAtw", "-d", text, "-c", Identity], variables);
        return result.ExitCode == 2 ? Refused : (result.ExitCode == 0 ? result.Output : result.Error).Trim();
    }

    private static Task<ProgramResult> RunAsync(string program, string[] arguments, Dictionary<string, string?> variables) =>
        ProgramRunner.RunAsync(new ProgramCommand(program, arguments) { Environment = variables }, Poll.Budget, TimeProvider.System, Token);
}
