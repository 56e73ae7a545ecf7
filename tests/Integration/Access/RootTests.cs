using System.Runtime.Versioning;
using Microsoft.Extensions.Logging.Abstractions;
using PgCluster.Adapters.PgBouncer;
using PgCluster.Adapters.Postgres;
using PgCluster.Agent.Hosting;
using PgCluster.Engine.Cluster;
using PgCluster.Engine.Configuration;
using PgCluster.Hosts;
using PgCluster.Playground;
using PgCluster.Tests.Integration.Postgres;

namespace PgCluster.Tests.Integration.Access;

/// <summary>Runs as root in a directory of the server user, with symbolic links to a directory that only root may access.</summary>
[SupportedOSPlatform("linux")]
public sealed class RootTests : IAsyncDisposable
{
    private readonly PostgresLab _lab = new();
    private readonly string _roots;
    private readonly string _secret;

    public RootTests()
    {
        Assert.SkipUnless(OsAccount.IsRoot, "only root acts for another user");
        _roots = Directory.CreateTempSubdirectory("pgc-root-").FullName;
        _secret = Path.Combine(_roots, "secret");
        File.WriteAllText(_secret, "root's");
    }

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync()
    {
        Directory.Delete(_roots, recursive: true);
        return _lab.DisposeAsync();
    }

    [Fact]
    public async Task An_included_configuration_file_is_copied_only_if_the_server_user_can_read_it()
    {
        var data = (await _lab.CreatePrimaryAsync("pg01", "include_if_exists 'conf.d/secret'")).DataDirectory;
        File.SetUnixFileMode(Path.Combine(data, "pg_hba.conf"), UnixFileMode.UserRead);
        NodeFiles.Copy(data, NodeFiles.Find(data), data + ".before", PostgresLab.Account);
        Assert.Equal(PostgresLab.Account!.UserId, OsAccount.OwnerOf(data + ".before/pg_hba.conf"));
        Directory.CreateSymbolicLink(Path.Combine(data, "conf.d"), _roots);

        Assert.Throws<UnauthorizedAccessException>(() => NodeFiles.Copy(data, NodeFiles.Find(data), data + ".after", PostgresLab.Account));

        Assert.False(File.Exists(data + ".after/conf.d/secret"));
        AssertUntouched();
    }

    [Fact]
    public async Task A_playground_creates_nothing_through_a_symbolic_link()
    {
        var home = new BaseDirectory(_lab.Root, TimeProvider.System);
        var link = Directory.CreateSymbolicLink(Path.Combine(_lab.Root, "demo"), _roots).FullName;
        File.CreateSymbolicLink(Path.Combine(_lab.Root, ".lock"), Path.Combine(_roots, "lock"));

        Assert.Throws<UnauthorizedAccessException>(() => home.Write(Path.Combine(link, "secret"), "the user's"));
        Assert.Throws<UnauthorizedAccessException>(() => home.Make(Path.Combine(link, "pg01")));
        await Assert.ThrowsAsync<UnauthorizedAccessException>(() => home.LockAsync(".lock", Token));
        AssertUntouched();
    }

    [Fact]
    public void The_setup_of_a_host_writes_nothing_through_a_link()
    {
        var link = Directory.CreateSymbolicLink(Path.Combine(_lab.Root, "main"), _roots).FullName;

        Assert.Throws<UnauthorizedAccessException>(new HostFile(Path.Combine(link, "secret"), "the user's", PostgresLab.Account).Write);
        Assert.Throws<UnauthorizedAccessException>(() => PrivateDirectory.Create(Path.Combine(link, "data"), PostgresLab.Account));
        AssertUntouched();
    }

    [Fact]
    public async Task A_pooler_configuration_does_not_replace_a_file_owned_by_root()
    {
        var template = Path.Combine(_lab.Root, "template");
        await File.WriteAllTextAsync(template, "[pgbouncer]\nignore_startup_parameters = extra_float_digits\n", Token);
        var config = File.CreateSymbolicLink(Path.Combine(_lab.Root, "pgbouncer.ini"), _secret).FullName;

        var error = await Assert.ThrowsAsync<PgClusterException>(
            () => new PoolerTemplate(template, config, null).WriteAsync(new PoolerTarget(new PrimaryAddress("127.0.0.1", 1)), Token));

        Assert.Contains("poolers.config_file", error.Message, StringComparison.Ordinal);
        AssertUntouched();
    }

    [Fact]
    public async Task A_handoff_directory_of_another_user_is_refused()
    {
        PrivateDirectory.Create(Path.Combine(_lab.Root, "it", "proxy-app"), PostgresLab.Account);
        var config = new ClusterConfig { Name = "it", Agent = new AgentConfig { HandoffDirectory = _lab.Root } };

        var error = await Assert.ThrowsAsync<PgClusterException>(
            () => DaemonHandoff.StartAsync(config, "proxy-app", false, TimeProvider.System, NullLogger<DaemonHandoff>.Instance, Token));

        Assert.Contains("is owned by user", error.Message, StringComparison.Ordinal);
    }

    // Also shows that this thread is root again.
    private void AssertUntouched() => Assert.Equal("root's", File.ReadAllText(Assert.Single(Directory.GetFileSystemEntries(_roots))));
}
