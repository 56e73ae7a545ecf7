using System.Net;
using PgCluster.Adapters.Certificates;
using PgCluster.Adapters.Process;
using PgCluster.Engine.Cluster;
using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Postgres;

/// <summary>What would fail at the next reload, start or change of the primary is found while the server runs.</summary>
public sealed class ServerInspectionTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Errors_in_configuration_files_are_named_and_pending_restarts_are_not() => await ConfigurationAsync(null);

    [Theory]
    [Trait("Run", "all")]
    [InlineData(14)]
    [InlineData(18)]
    public async Task Other_versions_report_the_same_errors(int major) => await ConfigurationAsync(await PostgresVersion.GetAsync(major));

    [Fact]
    public async Task A_role_that_cannot_read_the_views_gets_an_incomplete_result_until_it_has_the_documented_grants()
    {
        await using var lab = new StreamingLab();
        await lab.StartAsync("", "pg01");
        await lab.QueryAsync("pg01", "CREATE ROLE agent LOGIN IN ROLE pg_monitor");
        var server = lab.Reopen("pg01", o => o with { User = "agent" });
        await File.AppendAllTextAsync(InData(lab, "postgresql.conf"), "primary_conninfo = user=a secret\n", Token);

        var found = await server.Inspection.InspectServerAsync([], Token);
        Assert.Contains("permission denied", found.ConfigurationUnread, StringComparison.Ordinal);
        Assert.Matches(@"syntax error in file .*postgresql.conf. line \d+$", Assert.Single(found.ConfigurationErrors));

        await lab.QueryAsync("pg01", """
            GRANT SELECT ON pg_file_settings, pg_hba_file_rules TO agent;
            GRANT EXECUTE ON FUNCTION pg_show_all_file_settings(), pg_hba_file_rules() TO agent;
            """);
        Assert.Null((await server.Inspection.InspectServerAsync([], Token)).ConfigurationUnread);
    }

    [Fact]
    public async Task The_replication_connection_is_tried_with_the_password_file_as_libpq_reads_it()
    {
        await using var lab = new StreamingLab();
        await lab.StartAsync("", "pg01");
        await lab.QueryAsync("pg01", "CREATE ROLE replicator LOGIN REPLICATION PASSWORD 'hush'");
        Write(InData(lab, "pg_hba.conf"), "host all all 127.0.0.1/32 trust\nhost replication all 127.0.0.1/32 scram-sha-256\n");
        await lab.QueryAsync("pg01", "SELECT pg_reload_conf()");
        var passwords = Path.Combine(lab.Root, "pgpass");
        var server = lab.Reopen("pg01", o => o with { ReplicationUser = "replicator", PassFile = passwords });

        Write(passwords, "*:*:postgres:replicator:hush\n");
        await Poll.UntilAsync(
            "libpq finds no password",
            async () => (await TryAsync()).Error?.Contains("no password supplied", StringComparison.Ordinal) == true);
        Write(passwords, "*:*:replication:replicator:hush\n");
        Assert.Equal(new ConnectionTrial("pg01", true, null), await TryAsync());

        // libpq ignores a file that others can read.
        DurableFile.Write(
            passwords, "*:*:replication:replicator:hush\n", UnixFileMode.UserRead | UnixFileMode.OtherRead, PostgresLab.Account);
        Assert.Contains("has group or world access", (await TryAsync()).Error, StringComparison.Ordinal);
        await server.Settings.SetAsync(new Dictionary<string, string> { ["primary_conninfo"] = "password=hush" }, Token);
        Assert.Null((await TryAsync()).Error);
        await server.Settings.SetAsync(new Dictionary<string, string> { ["primary_conninfo"] = "sslpassword=hush" }, Token);
        Assert.False((await TryAsync()).Tried);

        async Task<ConnectionTrial> TryAsync() =>
            Assert.Single((await server.Inspection.InspectServerAsync([lab.Address("pg01")], Token)).Connections);
    }

    [Fact]
    [Trait("Run", "all")]
    public async Task Libpq_14_accepts_a_certificate_for_an_address_and_its_refusal_of_another_is_quoted()
    {
        await using var lab = new StreamingLab(await PostgresVersion.GetAsync(14));
        await lab.StartAsync("", "pg01");
        using var authority = new CertificateAuthority(TimeProvider.System, "test");
        Write(InData(lab, "ca.pem"), authority.Certificate);
        var server = lab.Reopen("pg01", o => o with { Proof = new(InData(lab, "ca.pem")) });

        Assert.Contains("does not match host name", await ErrorAsync("192.0.2.1", "fd00::1"), StringComparison.Ordinal);
        Assert.Null(await ErrorAsync(IPAddress.Loopback.ToString()));

        async Task<string?> ErrorAsync(params string[] hosts)
        {
            var (certificate, key) = authority.Issue("pg01", hosts, TimeSpan.FromDays(1));
            Write(InData(lab, "server.crt"), certificate);
            Write(InData(lab, "server.key"), key);
            await server.Process.StopAsync(ShutdownMode.Fast, Token);
            await File.AppendAllTextAsync(Path.Combine(lab.Options("pg01").DataDirectory, "postgresql.conf"), "ssl = on\n", Token);
            await server.Process.StartAsync(Token);
            return Assert.Single((await server.Inspection.InspectServerAsync([lab.Address("pg01")], Token)).Connections).Error;
        }
    }

    private static async Task ConfigurationAsync(string? binaries)
    {
        await using var lab = new StreamingLab(binaries);
        await lab.StartAsync("max_connections = 50", "pg01");
        var (settings, access) = (InData(lab, "postgresql.conf"), InData(lab, "pg_hba.conf"));
        Write(access, "host all all 127.0.0.1/32 trust\n");

        Assert.Empty(await ErrorsAsync(settings, "shared_buffers = 20MB"));
        Assert.Empty(await ErrorsAsync(access, "hostssl all all 127.0.0.1/32 trust"));
        foreach (var (file, line) in new[]
        {
            (settings, "work_mem = 64 MB"), (settings, "work_memm = '8MB'"), (settings, "work_mem = lots"),
            (settings, "shared_buffers = lots"),
            (settings, "include 'missing.conf'"), (access, "host all all 127.0.0.1/32 trusted"),
        })
        {
            var number = (await File.ReadAllLinesAsync(file, Token)).Length + 1;
            Assert.StartsWith($"{file}:{number}: ", Assert.Single(await ErrorsAsync(file, line)), StringComparison.Ordinal);
        }

        Write(settings, (await File.ReadAllTextAsync(settings, Token)).Replace("max_connections = 50", "", StringComparison.Ordinal));
        Assert.Empty(await ErrorsAsync(settings, ""));
        File.Delete(access);
        var last = await lab["pg01"].Inspection.InspectServerAsync([], Token);
        Assert.Contains(access, Assert.Single(last.ConfigurationErrors), StringComparison.Ordinal);
        Assert.All(last.FileSystems, f => Assert.InRange(f.Available, 1, f.Size));
        Assert.Empty((await lab["pg01"].ProbeAsync(Token)).PendingSettings);

        async Task<IReadOnlyList<string>> ErrorsAsync(string file, string line)
        {
            var before = await File.ReadAllTextAsync(file, Token);
            Write(file, $"{before}{line}\n");
            var found = await lab["pg01"].Inspection.InspectServerAsync([], Token);
            Write(file, before);
            Assert.Null(found.ConfigurationUnread);
            return found.ConfigurationErrors;
        }
    }

    private static string InData(StreamingLab lab, string file) => Path.Combine(lab.Options("pg01").DataDirectory, file);

    private static void Write(string file, string text) =>
        DurableFile.Write(file, text, UnixFileMode.UserRead | UnixFileMode.UserWrite, PostgresLab.Account);
}
