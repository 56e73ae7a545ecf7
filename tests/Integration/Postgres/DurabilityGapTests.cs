using PgCluster.Engine.Cluster;

namespace PgCluster.Tests.Integration.Postgres;

/// <summary>The probe finds the settings and connections that let a commit return before a node has flushed it.</summary>
public sealed class DurabilityGapTests : IAsyncDisposable
{
    private readonly StreamingLab _lab = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _lab.DisposeAsync();

    [Fact]
    public async Task Settings_are_found_at_every_level_and_on_standbys()
    {
        await _lab.StartAsync("", "pg01", "pg02");
        await GapsAsync("pg01");
        await _lab.QueryAsync("pg01", """
            CREATE ROLE app LOGIN; CREATE ROLE careful LOGIN; CREATE ROLE team;
            ALTER ROLE app SET synchronous_commit = 'FALSE';
            ALTER ROLE app IN DATABASE postgres SET synchronous_commit = remote_write;
            ALTER DATABASE template1 SET synchronous_commit = local;
            ALTER ROLE careful SET synchronous_commit = remote_apply;
            ALTER ROLE team SET synchronous_commit = off;
            """);
        string[] inCatalog =
        [
            "synchronous_commit = remote_write for role app in database postgres",
            "synchronous_commit = off for role app",
            "synchronous_commit = local for database template1",
        ];
        await GapsAsync("pg01", inCatalog);

        await _lab.QueryAsync("pg02", "ALTER SYSTEM SET fsync = off");
        await _lab.QueryAsync("pg02", "ALTER SYSTEM SET synchronous_commit = local");
        await _lab.QueryAsync("pg02", "SELECT pg_reload_conf()");
        await GapsAsync("pg02", ["fsync = off", "synchronous_commit = local in the server configuration", .. inCatalog]);
    }

    [Fact]
    public async Task A_setting_of_the_agents_role_does_not_hide_the_servers()
    {
        await _lab.StartAsync("synchronous_commit = off", "pg01");
        await _lab.QueryAsync("pg01", """
            CREATE ROLE agent LOGIN IN ROLE pg_monitor;
            ALTER ROLE agent SET synchronous_commit = on;
            ALTER ROLE postgres SET synchronous_commit = on;
            """);

        Assert.Equal([DurabilityGap.ServerCommit("off")], (await _lab.Reopen("pg01").ProbeAsync(Token)).DurabilityGaps);
        var unprivileged = await _lab.Reopen("pg01", o => o with { User = "agent" }).ProbeAsync(Token);
        Assert.Equal((NodeState.Running, null), (unprivileged.State, unprivileged.DurabilityGaps));
    }

    [Fact]
    public async Task A_foreign_connection_with_the_name_of_a_synchronous_standby_is_detected()
    {
        await _lab.StartAsync("", "pg01", "pg02", "other");
        await _lab["pg01"].Settings.SetSynchronousStandbysAsync("ANY 1 (pg02)", Token);
        await _lab.QueryAsync("pg01", "SELECT pg_create_physical_replication_slot('pgcluster_pg02', true)::text");

        // The node has not switched to its slot yet, as after a promotion.
        Assert.Empty((await _lab.ProbeUntilAsync("pg01", s => s.Standbys.Any(p => p.SyncState == SyncState.Quorum))).DurabilityGaps!);
        await _lab["pg02"].Replication.FollowAsync(_lab.Address("pg01", "pgcluster_pg02"), Token);
        await _lab.ProbeUntilAsync("pg01", s => s.Slots.Single().Active && s.Standbys.Any(p => p.SyncState == SyncState.Quorum));

        await _lab.Reopen("other", o => o with { NodeName = "PG02" }).Replication.FollowAsync(_lab.Address("pg01"), Token);
        await GapsAsync("pg01", DurabilityGap.StreamsTwice("pg02"));
        await _lab["pg02"].Process.StopAsync(ShutdownMode.Fast, Token);
        await GapsAsync("pg01", DurabilityGap.NotTheMember("pg02"));
        await _lab["other"].Process.StopAsync(ShutdownMode.Fast, Token);
        await GapsAsync("pg01");
    }

    private Task<PostgresStatus> GapsAsync(string node, params string[] expected) =>
        _lab.ProbeUntilAsync(node, s => s.DurabilityGaps?.SequenceEqual(expected) == true);
}
