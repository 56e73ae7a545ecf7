using PgCluster.Tests.Integration.Labs;
using PgCluster.Tests.Integration.Leadership.Fencing;

namespace PgCluster.Tests.Integration.Node.Dependencies;

[Trait("Run", "all")]
public sealed class NewSessionTests
{
    [Fact]
    [Trait("Guarantee", "no-sessions")]
    public async Task A_primary_that_cannot_start_sessions_is_replaced_although_its_open_sessions_write()
    {
        await using var lab = await PrivateLab.StartAsync();
        await using var meter = await lab.StartWritersAsync(1);

        await lab.SqlAsync("pg01", "ALTER SYSTEM SET session_preload_libraries = missing", "SELECT pg_reload_conf()");

        await lab.UntilReplacedAsync("pg01");
        await lab.UntilRecordedAsync([], "takeover", "cannot start sessions");
        Assert.Equal(0, (await meter.StopAsync(ClusterLab.Token)).LostCommits);
    }

    [Fact]
    [Trait("Run", "soak")]
    public async Task A_primary_that_rejects_only_the_agent_is_reported_and_kept()
    {
        await using var lab = await PrivateLab.StartAsync();
        var file = Path.Combine(lab.DataOf("pg01"), "pg_hba.conf");
        await File.WriteAllTextAsync(
            file, "host all postgres all reject\n" + await File.ReadAllTextAsync(file, ClusterLab.Token), ClusterLab.Token);
        await lab.SqlAsync("pg01", "SELECT pg_reload_conf()");

        await lab.UntilCheckAsync("NewSessions", CheckStatus.Failed, "pg_hba.conf");
        await lab.ReloadAsync("pg01");
        await lab.UntilCheckAsync("OnePrimary", CheckStatus.Failed, "pg01 rejects its agent's login");
        await Task.Delay(lab.Config.Health.FailoverTimeout * 1.5, ClusterLab.Token);

        await lab.AssertNoFailoverAsync();
    }
}
