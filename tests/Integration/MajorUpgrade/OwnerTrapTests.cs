using Npgsql;
using PgCluster.Tests.Integration.Backups;
using PgCluster.Tests.Integration.Fixtures;
using PgCluster.Tests.Integration.Labs;
using PgCluster.Tests.Integration.Switchover;

namespace PgCluster.Tests.Integration.MajorUpgrade;

/// <summary>An ordinary role owns an application's database, and also the database postgres, in which the agents work.</summary>
[Trait("Run", "all")]
public sealed class OwnerTrapTests
{
    private const string Owner = "tenant";
    private const string Password = "secret";
    private const string Shop = "shop";

    // The planner calls no function whose argument is a column, so an upgrade accepts this index. ANALYZE evaluates it.
    private const string AnalyzedTrapSql = """
        CREATE FUNCTION traps.fire_for(int) RETURNS boolean IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN RETURN traps.fire('analyze'); END $$;
        CREATE INDEX ON traps.hooked (traps.fire_for(id));
        CREATE UNLOGGED TABLE traps.unlogged AS SELECT 1 AS id
        """;

    private static readonly string[] Databases = [Shop, "postgres"];

    private readonly OwnerTraps _traps = new(Owner);

    private static CancellationToken Token => ClusterLab.Token;

    [Fact]
    public async Task No_trap_of_a_database_owner_runs_with_more_privileges_than_its_own()
    {
        await StepAsync("a database move and its rollback", MoveAsync);
        await StepAsync("the search for lost writes, and their script", RepeatLostWritesAsync);
        await using var lab = await MajorLab.StartAsync(nodes: 2);
        await StepAsync("the setup", () => SetTrapsAsync(lab));
        await StepAsync("the trials and checks", () => CheckAsync(lab));
        await StepAsync("the list of sessions", () => ListLockWaitAsync(lab));
        await StepAsync("a measurement and a failover", () => FailOverAsync(lab));
        await StepAsync("a change of settings", () => lab.ApplySettingsAsync(new() { ["maintenance_work_mem"] = "70MB" }));
        await StepAsync("a backup and its restores", () => RestoreAsync(lab));
        await StepAsync("the plan of a major upgrade", () => RefuseUpgradeAsync(lab));
        await StepAsync("the removal of the refused objects", () => RemoveRefusedAsync(lab));
        await StepAsync("changes during a rehearsal and an upgrade", () => ChangeSchemaMeanwhileAsync(lab));
        await StepAsync("a major upgrade with its rehearsal", () => UpgradeAsync(lab));
    }

    /// <summary>A trap that has fired may also have failed the step, and is the better explanation.</summary>
    private async Task StepAsync(string name, Func<Task> step)
    {
        TestContext.Current.TestOutputHelper!.WriteLine(name);
        try
        {
            await step();
        }
        finally
        {
            _traps.AssertNoneFired(name);
        }
    }

    /// <summary>The plan of a move refuses to copy a schema with the traps of <see cref="TrapKinds.Definitions"/>.</summary>
    private async Task MoveAsync()
    {
        await using var servers = new PublishingServers();
        await servers.InitializeAsync();
        await servers.Source.ExecuteAsync($"CREATE ROLE {Owner} LOGIN");
        await servers.Target.ExecuteAsync($"CREATE ROLE {Owner} LOGIN");
        await using var move = await Move.CreateAsync(servers, SwitchoverEngine.Logical, "SELECT", like: $"OWNER {Owner}");
        await using (var owner = await OpenAsync(servers.Source.Port, move.Name))
        {
            await _traps.SetAsync(owner, TrapKinds.All & ~TrapKinds.Definitions);
        }

        await move.SucceedAsync(before: "catchup", meanwhile: () => WriteAsync(servers.Source));
        await move.SucceedAsync(rollback: true, before: "fence", meanwhile: () => WriteAsync(servers.Target));
        await move.CompleteAsync();

        // The test's own comparison of the dumps runs as a careless superuser.
        await servers.Source.ExecuteAsync($"ALTER DATABASE {move.Name} RESET ALL");
        await servers.Target.ExecuteAsync($"ALTER DATABASE {move.Name} RESET ALL");

        async Task WriteAsync(PostgresInstance server)
        {
            await using var owner = await OpenAsync(server.Port, move.Name);
            await OwnerTraps.RunAsync(owner, OwnerTraps.WriteSql);
        }
    }

    private async Task RepeatLostWritesAsync()
    {
        await using var lab = new LostWriteLab();
        await lab.StartAsync();
        await lab.SqlAsync("pg01", $"CREATE ROLE {Owner} LOGIN; CREATE DATABASE {Shop} OWNER {Owner}");
        await using (var owner = await OpenAsync(lab.PortOf("pg01"), Shop))
        {
            await _traps.SetAsync(owner);
            await OwnerTraps.RunAsync(owner, "ALTER TABLE traps.hooked FORCE ROW LEVEL SECURITY");
            await lab.SqlAsync("pg01", "SET role = none; SET search_path = pg_catalog; "
                + "CREATE TABLE public.of_superuser (name text PRIMARY KEY); INSERT INTO public.of_superuser VALUES ('a')", Shop);
            await lab.SwitchSegmentAsync();
            await lab.ForkAsync();
            await OwnerTraps.RunAsync(
                owner, $"{OwnerTraps.WriteSql}; INSERT INTO traps.checked VALUES (2); INSERT INTO traps.parted VALUES (1)");
            await lab.SqlAsync("pg01", "SET role = none; DELETE FROM public.of_superuser", Shop);
        }

        await lab.RejoinAsync();
        var rows = (await lab.FindAsync()).Where(write => write.Table is not null).ToList();
        _traps.AssertNoneFired("the search for lost writes");
        Assert.Equal(
            [
                "Delete public.of_superuser", "Insert traps.checked", "Insert traps.hooked", "Insert traps.indexed", "Insert traps.part",
                "Update traps.hooked",
            ],
            rows.Select(write => $"{write.Kind} {write.Table}").Order(StringComparer.Ordinal));

        await using var reader = await OpenAsync(lab.PortOf("pg02"), Shop);
        await OwnerTraps.RunAsync(
            reader, $"REVOKE UPDATE ON traps.hooked FROM {Owner}; GRANT UPDATE (flag) ON traps.hooked TO {Owner}");

        await lab.SqlAsync("pg02", LostWrite.ToScript(rows));

        await using var content = new NpgsqlCommand("""
            SELECT concat_ws(' ', (SELECT count(*) FROM traps.indexed), (SELECT count(*) FROM traps.checked),
              (SELECT count(*) FROM traps.parted), (SELECT count(*) FROM traps.hooked WHERE mood = 'wild' OR id = 2),
              (SELECT relforcerowsecurity FROM pg_catalog.pg_class WHERE relname = 'hooked'),
              has_table_privilege('traps.hooked', 'UPDATE'), has_column_privilege('traps.hooked', 'flag', 'UPDATE'))
            """, reader);

        // The script has restored the rows of all four tables, and has left the forced row security and the owner's privileges unchanged.
        Assert.Equal("2 2 1 2 t f t", await content.ExecuteScalarAsync(Token));
    }

    private async Task SetTrapsAsync(MajorLab lab)
    {
        await lab.ApplySettingsAsync(new() { ["shared_preload_libraries"] = "pg_stat_statements" });
        await lab.WriteAsync($"CREATE ROLE {Owner} LOGIN PASSWORD '{Password}'; ALTER DATABASE postgres OWNER TO {Owner}");
        await lab.WriteAsync($"CREATE DATABASE {Shop} OWNER {Owner}");
        foreach (var database in Databases)
        {
            // The administrator's session begins before the traps affect it.
            await using var administrator = await lab.OpenAsync(await PrimaryPortAsync(lab), database);
            await OwnerTraps.RunAsync(administrator, "SET search_path = pg_catalog");
            await using var owner = await OpenAsync(await PrimaryPortAsync(lab), database);
            await _traps.SetAsync(owner);
            await OwnerTraps.RunAsync(owner, AnalyzedTrapSql);
            foreach (var extension in (string[])["pg_stat_statements", "pg_prewarm", "amcheck"])
            {
                await OwnerTraps.RunAsync(administrator, $"CREATE EXTENSION {extension} SCHEMA {OwnerTraps.ExtensionSchema}");
            }
        }

        await using var careless = await OpenAsync(await PrimaryPortAsync(lab), Shop, "postgres", lab.Info.PasswordFile);
        await _traps.AssertCatchCarelessAsync(careless);

        // The agents' pooled sessions would keep the earlier defaults.
        await lab.WriteAsync("SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity WHERE application_name = 'pgcluster-agent'");

        // A probe that was running has failed, and the cluster reports no primary until the next one.
        await lab.WaitUntilSoundAsync();
    }

    private static async Task CheckAsync(MajorLab lab)
    {
        await using var owner = await OpenAsync(await PrimaryPortAsync(lab), Shop);
        await OwnerTraps.ExchangeSchemasWhileAsync(owner, async () =>
        {
            for (var round = 0; round < 5; round++)
            {
                Assert.Equal("", await lab.FailedAsync("Serves"));
            }
        });
    }

    private static async Task ListLockWaitAsync(MajorLab lab)
    {
        await using var holder = await OpenAsync(await PrimaryPortAsync(lab), Shop);
        await using var waiter = await OpenAsync(await PrimaryPortAsync(lab), Shop);
        await OwnerTraps.RunAsync(holder, "BEGIN; LOCK TABLE traps.indexed IN SHARE MODE");
        var waiting = OwnerTraps.RunAsync(waiter, OwnerTraps.WriteSql);
        var agent = lab.Peers.Node(await lab.PrimaryAsync());
        await Poll.UntilAsync("the lock has the table's name", async () => (await agent.GetActivityAsync(Token))
            .Any(session => session.Lock?.EndsWith("traps.indexed", StringComparison.Ordinal) == true));
        await OwnerTraps.RunAsync(holder, "COMMIT");
        await waiting;
    }

    /// <summary>The writers are superusers, and the owner hooks every table of theirs that it can.</summary>
    private static async Task FailOverAsync(MajorLab lab)
    {
        const string HookSql = """
            DO $$
            DECLARE
              name pg_catalog.text;
            BEGIN
              FOR name IN SELECT oid::regclass FROM pg_catalog.pg_class WHERE relkind = 'r' AND relname LIKE 'pgcluster_write_gap%' LOOP
                EXECUTE format('CREATE TRIGGER measured AFTER INSERT ON %s EXECUTE FUNCTION traps.on_change()', name);
              END LOOP;
            EXCEPTION WHEN insufficient_privilege THEN
              NULL;
            END $$
            """;
        var port = await PrimaryPortAsync(lab);
        await using (var meter = await ClusterLab.StartWritersAsync(
            $"postgresql://postgres@127.0.0.1:{port}/{Shop}?passfile={lab.Info.PasswordFile}", writers: 1))
        {
            await using var owner = await OpenAsync(port, Shop);
            await OwnerTraps.RunAsync(owner, HookSql);
            await Task.Delay(TimeSpan.FromMilliseconds(300), Token);
            Assert.True(await meter.StopAsync(Token) is { Commits: > 0, ClientErrors: 0, LostCommits: 0 });
        }

        await lab.FailOverAsync();
    }

    private static async Task RestoreAsync(MajorLab lab)
    {
        await lab.BackUpAsync();
        Assert.Null((await lab.TestAsync()).Error);
        Assert.Equal("1", await lab.AskAtAsync(BackupLab.To(await lab.NowAsync()), "SELECT 1"));
    }

    private static async Task RefuseUpgradeAsync(MajorLab lab)
    {
        var plan = (await lab.PlanAsync(lab.Request with { SkipRehearsal = false, RehearseOnly = true })).Plan;

        Assert.Empty(plan.Steps);
        var refusal = Assert.Single(plan.Checks, check => check.Status == CheckStatus.Failed);
        Assert.Equal("OwnerCode", refusal.Name);
        Assert.All(
            ["index traps.indexed_expr_idx", "statistics", "checked_check", "column twin", "table traps.parted", "text_check"],
            name => Assert.Contains(name, refusal.Evidence, StringComparison.Ordinal));
        Assert.DoesNotContain("hooked", refusal.Evidence, StringComparison.Ordinal);

        // The objects may be newer than the plan, or the client may be too old to know the check.
        var agent = lab.Peers.Upgrades(await lab.PrimaryAsync());
        var error = await Assert.ThrowsAsync<PgClusterException>(() => agent.RehearseAsync(new("id", lab.New, false, false), Token));
        Assert.Equal(Reason.NotPermitted, error.Reason);
    }

    private static async Task RemoveRefusedAsync(MajorLab lab)
    {
        foreach (var database in Databases)
        {
            await using var owner = await OpenAsync(await PrimaryPortAsync(lab), database);
            await OwnerTraps.RunAsync(
                owner, "DROP TABLE traps.indexed, traps.checked, traps.parted; DROP DOMAIN public.text, public.int4, public.int8");
        }

        await lab.UntilHealthyAsync();
    }

    /// <summary>
    /// The owner adds a trap after the agent's first search for such code. The agent creates the directory of the rehearsal or upgrade
    /// right after that search, and its initdb then leaves time for the change.
    /// </summary>
    private static async Task ChangeSchemaMeanwhileAsync(MajorLab lab)
    {
        const string Trap = "CREATE TABLE traps.late (id int, twin int GENERATED ALWAYS AS (id * traps.fire('late')::int) STORED)";
        var rehearsal = lab.Request with { SkipRehearsal = false, RehearseOnly = true };
        var primary = await lab.PrimaryAsync();
        foreach (var (request, directory) in new[] { (rehearsal, "pgcluster-rehearsal"), (lab.Request, "pgcluster-upgrade") })
        {
            await using (var owner = await OpenAsync(lab.PortOf(primary), Shop))
            {
                var running = (await lab.PlanAsync(request)).RunAsync(null, Token);
                await Poll.UntilAsync("the search is done", () => Directory.Exists($"{lab.DataOf(primary)}.{directory}"));
                await OwnerTraps.RunAsync(owner, Trap);
                Assert.Contains("column twin of table traps.late", (await running).Error, StringComparison.Ordinal);
            }

            await lab.UntilAllRunAsync(lab.Old);
            await using var again = await OpenAsync(lab.PortOf(primary), Shop);
            await OwnerTraps.RunAsync(again, "DROP TABLE traps.late");
        }

        await using var renaming = await OpenAsync(lab.PortOf(primary), Shop);
        var planned = await lab.PlanAsync(rehearsal);
        await OwnerTraps.ExchangeSchemasWhileAsync(renaming, async () =>
            Assert.Contains("was changed during its dump", (await planned.RunAsync(null, Token)).Error, StringComparison.Ordinal));
        await lab.UntilHealthyAsync();
    }

    private static async Task UpgradeAsync(MajorLab lab)
    {
        await lab.UpgradeAsync(lab.Request with { SkipRehearsal = false });

        await using var reader = await OpenAsync(await PrimaryPortAsync(lab), Shop);
        await using var analyzed = new NpgsqlCommand("SELECT count(*) FROM pg_stats WHERE tablename = 'hooked_fire_for_idx'", reader);
        Assert.Equal(1L, await analyzed.ExecuteScalarAsync(Token));
    }

    private static async Task<int> PrimaryPortAsync(MajorLab lab) => lab.PortOf(await lab.PrimaryAsync());

    private static async Task<NpgsqlConnection> OpenAsync(int port, string database, string user = Owner, string? passwordFile = null)
    {
        var secret = passwordFile is null ? $"Password={Password}" : $"Passfile={passwordFile}";
        var session = new NpgsqlConnection($"{PostgresInstance.ConnectionString(port, database, user)};{secret}");
        await session.OpenAsync(Token);
        return session;
    }
}
