using PgCluster.Adapters.Process;
using PgCluster.Engine.Features.Settings;
using PgCluster.Tests.Integration.Postgres;

namespace PgCluster.Tests.Integration.Settings;

[Trait("Run", "all")]
public sealed class UserMapFileTests
{
    private const string Own = "os ann app\n";

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_file_outside_the_data_directory_is_written_restored_after_a_rollback_and_released()
    {
        await using var lab = new PostgresLab();
        var etc = Directory.CreateDirectory(Path.Combine(lab.Root, "etc")).FullName;
        var file = Path.Combine(etc, "pg_ident.conf");
        PostgresLab.Account?.Own(etc);
        DurableFile.Write(file, Own, UnixFileMode.UserRead | UnixFileMode.UserWrite, PostgresLab.Account);
        var server = lab.Open(await lab.CreatePrimaryAsync("pg01", $"ident_file = '{file}'"));
        await server.Process.StartAsync(Token);

        Assert.Equal(["os bob app"], await ApplyAsync(revision: 1, last: 1, new(1, ["os bob app"])));

        // The rollout is withdrawn.
        await ApplyAsync(revision: 0, last: 1, maps: null);
        Assert.Equal(Own, await File.ReadAllTextAsync(file, Token));

        // The maps were accepted, and etcd has lost them.
        await ApplyAsync(revision: 2, last: 2, new(2, ["os cy app"]));
        Assert.Equal(["os cy app"], await ApplyAsync(revision: 3, last: 4, maps: null));

        await server.Setup.ReleaseAsync(Token);
        Assert.Equal("os cy app\n", await File.ReadAllTextAsync(file, Token));

        await File.AppendAllTextAsync(file, "os /( app\n", Token);
        var broken = await server.Configuration.ReadAsync([], Token);
        Assert.Contains("invalid regular expression", broken.MapFile!.Error, StringComparison.Ordinal);
        Assert.Empty(broken.Errors);

        async Task<IReadOnlyList<string>?> ApplyAsync(long revision, long last, UserMaps? maps)
        {
            server.Configuration.Desired = new(revision, new Dictionary<string, string>(), null, 0) { LastNumber = last, UserMaps = maps };
            await server.Configuration.ApplyAsync(Token);
            return (await server.Configuration.ReadAsync([], Token)).MapFile!.Lines;
        }
    }
}
