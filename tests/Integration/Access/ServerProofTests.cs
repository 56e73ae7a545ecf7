using Npgsql;
using PgCluster.Adapters.PgBouncer;
using PgCluster.Adapters.Postgres;
using PgCluster.Engine.Cluster;
using PgCluster.Engine.Configuration;
using PgCluster.Tests.Integration.Fixtures;
using PgCluster.Tests.Integration.Postgres;

namespace PgCluster.Tests.Integration.Access;

/// <summary>Which servers receive a password, for each authentication method and for trusted and untrusted certificates.</summary>
public sealed class ServerProofTests : IAsyncDisposable
{
    private readonly PostgresLab _lab = new();
    private readonly TestCertificates _ours = new();
    private readonly TestCertificates _others = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync()
    {
        _ours.Dispose();
        _others.Dispose();
        return _lab.DisposeAsync();
    }

    [Fact]
    public async Task A_login_to_a_remote_server_uses_only_the_allowed_authentication_methods()
    {
        var options = await StartAsync("host all plain all password\nhost all scram all scram-sha-256\n");
        await PostgresLab.QueryAsync(
            options, "CREATE ROLE plain SUPERUSER LOGIN PASSWORD 'hush'; CREATE ROLE scram SUPERUSER LOGIN PASSWORD 'hush'");
        var passwords = Path.Combine(_lab.Root, "pgpass");
        await File.WriteAllTextAsync(passwords, "*:*:*:*:hush\n", Token);

        // The server asks "postgres" for no password, "plain" for one in clear text, and "scram" for SCRAM.
        Assert.Equal(["postgres", "scram"], await WhoGetsInAsync(new PostgresConfig()));
        Assert.Equal(["scram"], await WhoGetsInAsync(new() { Authentication = ServerAuthentication.Scram }));
        Assert.Equal(["postgres", "plain", "scram"], await WhoGetsInAsync(new() { Authentication = ServerAuthentication.Any }));
        Assert.Equal(["postgres", "plain", "scram"], await WhoGetsInAsync(new() { CaFile = _ours.CaFile }));
        Assert.Empty(await WhoGetsInAsync(new() { CaFile = _others.CaFile }));
        Assert.Equal(["plain"], await WhoGetsInAsync(new PostgresConfig(), "require_auth=password"));
        Assert.Equal(["scram"], await WhoGetsInAsync(new PostgresConfig(), "require_auth=scram-sha-256,md5"));

        // Returns the users as which an agent logs in to its upstream with this configuration.
        async Task<List<string>> WhoGetsInAsync(PostgresConfig config, string primaryConnectionInfo = "")
        {
            List<string> users = [];
            foreach (var user in new[] { "postgres", "plain", "scram" })
            {
                var link = new UpstreamLink(
                    options with { User = user, Password = "hush", Proof = ServerProof.Of(new() { Name = "lab", Postgres = config }) },
                    new UpstreamAddress("pg01", options.Host, options.Port), primaryConnectionInfo);
                var refusal = await Record.ExceptionAsync(() => link.ReadOwnSettingsAsync(Token));
                Assert.True(refusal is null or NpgsqlException, refusal?.ToString());
                if (refusal is null)
                {
                    users.Add(user);
                }

                if (primaryConnectionInfo.Length == 0)
                {
                    // Cmdlets and observers do as the agent does.
                    await using var probe = new ServerProbe(
                        new ClusterConfig
                        {
                            Name = "it",
                            Postgres = config with { User = user, PasswordFile = passwords, ConnectTimeout = options.ConnectTimeout }
                        },
                        TimeProvider.System);
                    var node = new NodeConfig
                    {
                        Name = "pg01",
                        Host = options.Host,
                        Port = options.Port,
                        Agent = new(options.Host, 1),
                        Http = new(options.Host, 2)
                    };
                    Assert.Equal(
                        refusal is null, (await probe.LookAsync(node, options.ConnectTimeout, Token)).Answer == ServerAnswer.Writes);
                }
            }

            return users;
        }
    }

    [Fact]
    [Trait("Run", "all")]
    public async Task A_standby_streams_only_from_a_server_of_the_CA()
    {
        var primary = await StartAsync("");
        var upstream = new UpstreamAddress("pg01", primary.Host, primary.Port);
        var options = await _lab.CreateBackupAsync("pg02", primary);
        var doubting = _lab.Open(options with { Proof = new ServerProof(_others.CopyServerTo(options.DataDirectory).CaFile) });
        await doubting.Replication.FollowAsync(upstream, Token);
        await Poll.UntilAsync(
            "it refuses the certificate",
            () => File.ReadAllText(options.DataDirectory + ".log").Contains("SSL error", StringComparison.Ordinal));

        var trusting = _lab.Open(options with { Proof = new ServerProof(Path.Combine(primary.DataDirectory, "ca.crt")) });
        await trusting.Replication.FollowAsync(upstream, Token);
        await Poll.UntilAsync("it streams", async () => await PostgresLab.QueryAsync(
            primary, "SELECT count(*) FROM pg_stat_replication JOIN pg_stat_ssl USING (pid) WHERE ssl") == "1");
    }

    [Fact]
    [Trait("Run", "all")]
    public async Task The_console_password_is_sent_only_to_a_pooler_certified_by_the_configured_CA()
    {
        await using var postgres = new PostgresInstance();
        await postgres.InitializeAsync();
        await using var bare = await PgBouncerServer.StartAsync(postgres, authType: "plain");
        await using var secured = await PgBouncerServer.StartAsync(
            postgres, authType: "plain",
            more: "client_tls_sslmode = allow\nclient_tls_cert_file = {0}/server.crt\nclient_tls_key_file = {0}/server.key",
            before: directory => Task.FromResult(_ours.CopyServerTo(directory)));

        await using var open = await OpenAsync(secured, _ours);
        Assert.Contains(
            "that is signed by", (await Assert.ThrowsAsync<IOException>(() => OpenAsync(secured, _others))).Message,
            StringComparison.Ordinal);
        Assert.Contains(
            "does not offer TLS", (await Assert.ThrowsAsync<IOException>(() => OpenAsync(bare, _ours))).Message, StringComparison.Ordinal);

        static Task<WireConnection> OpenAsync(PgBouncerServer server, TestCertificates trusted) =>
            WireConnection.OpenAsync(
                server.Tcp with { CaFile = trusted.CaFile }, PgBouncerServer.Admin, PgBouncerServer.Password, "pgbouncer", Token);
    }

    /// <summary>Starts a primary with TLS, and with these lines at the top of its pg_hba.conf.</summary>
    private async Task<LocalPostgresOptions> StartAsync(string access)
    {
        var options = await _lab.CreatePrimaryAsync("pg01", "ssl = on") with { ConnectTimeout = TimeSpan.FromSeconds(30) };
        _ours.CopyServerTo(options.DataDirectory);
        var file = Path.Combine(options.DataDirectory, "pg_hba.conf");
        await File.WriteAllTextAsync(file, access + await File.ReadAllTextAsync(file, Token), Token);
        await _lab.Open(options).Process.StartAsync(Token);
        return options;
    }
}
