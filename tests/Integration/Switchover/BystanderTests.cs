using Npgsql;
using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Switchover;

/// <summary>What else uses a database while it is moved: subscribers, subscriptions, dumps, event triggers, and stray clients.</summary>
[Collection<PublishingGroup>]
[Trait("Run", "all")]
public sealed class BystanderTests(PublishingServers servers)
{
    private const string SequenceAtItsLimit = "2200H";
    private const string Table = "CREATE TABLE t (id serial PRIMARY KEY); INSERT INTO t DEFAULT VALUES;";
    private const string Owner = "DO 'BEGIN CREATE ROLE shop LOGIN; EXCEPTION WHEN duplicate_object THEN NULL; END';";

    [Fact]
    public async Task A_publication_of_all_tables_is_refused_before_anything_is_written()
    {
        await using var move = await Move.CreateAsync(
            servers, SwitchoverEngine.Changelog, Table + "CREATE PUBLICATION everything FOR ALL TABLES");
        await move.OnSourceAsync($"SELECT pg_create_logical_replication_slot('{move.Name}', 'pgoutput')");

        var refusal = await Assert.ThrowsAsync<PgClusterException>(move.DefineAsync);

        Assert.Contains("everything", refusal.Message, StringComparison.Ordinal);
        Assert.Equal("true", await move.OfSourceAsync("to_regnamespace('pgcluster_switchover') IS NULL"));
        await move.OnSourceAsync("DROP PUBLICATION everything; CREATE PUBLICATION everything FOR TABLE t");
        await move.SucceedAsync();
    }

    [Theory]
    [InlineData(SwitchoverEngine.Logical, Traits = ["Run", "soak"])]
    [InlineData(SwitchoverEngine.Changelog)]
    public async Task The_owner_and_a_backup_role_can_dump_at_every_stage(SwitchoverEngine engine)
    {
        const string Roles = Owner + "DO 'BEGIN CREATE ROLE nightly LOGIN; EXCEPTION WHEN duplicate_object THEN NULL; END';";
        await servers.Target.ExecuteAsync(Roles);
        await using var move = await Move.CreateAsync(
            servers, engine, Roles + Table + "ALTER TABLE t OWNER TO shop; GRANT SELECT ON t, t_id_seq TO nightly");
        await move.OnSourceAsync($"ALTER DATABASE {move.Name} OWNER TO shop");

        await move.DefineAsync();
        await DumpAsync(servers.Source);
        await move.SucceedAsync(before: "fence", meanwhile: () => DumpAsync(servers.Source));
        await DumpAsync(servers.Target);
        await move.CompleteAsync();
        await DumpAsync(servers.Source);
        await DumpAsync(servers.Target);

        const string Left = "ARRAY (SELECT tablename FROM pg_tables WHERE schemaname = 'pgcluster_switchover' ORDER BY 1)";
        Assert.Equal(("{log,state}", "{log,state}"), (await move.OfSourceAsync(Left), await move.OfTargetAsync(Left)));
        Assert.Equal("false", await move.OfTargetAsync("has_schema_privilege('pg_monitor', 'pgcluster_switchover', 'USAGE')"));

        async Task DumpAsync(PostgresInstance server)
        {
            foreach (var role in (string[])["shop", "nightly"])
            {
                var dump = new ProgramCommand(Path.Combine(server.Binaries, "pg_dump"), [SwitchoverServers.Uri(server, move.Name, role)]);
                var (code, _, error) = await ProgramRunner.RunAsync(
                    dump, Poll.Budget, TimeProvider.System, TestContext.Current.CancellationToken);
                Assert.True(code == 0, error);
            }
        }
    }

    [Theory]
    [InlineData(SwitchoverEngine.Logical, "ENABLE")]
    [InlineData(SwitchoverEngine.Changelog, "ENABLE", Traits = ["Run", "soak"])]
    [InlineData(SwitchoverEngine.Changelog, "ENABLE ALWAYS")]
    [InlineData(SwitchoverEngine.Logical, "ENABLE ALWAYS", Traits = ["Run", "soak"])]
    public async Task The_statements_of_a_move_fire_no_event_trigger_of_the_application(SwitchoverEngine engine, string state)
    {
        await using var move = await Move.CreateAsync(servers, engine, Table + $"""
            CREATE TABLE ddl_log (id bigserial PRIMARY KEY, tag text); ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO pg_monitor;
            CREATE FUNCTION log_ddl() RETURNS event_trigger LANGUAGE plpgsql SECURITY DEFINER
              AS 'BEGIN INSERT INTO public.ddl_log (tag) VALUES (tg_tag); END';
            CREATE EVENT TRIGGER log_ddl ON ddl_command_end EXECUTE FUNCTION log_ddl(); ALTER EVENT TRIGGER log_ddl {state};
            """, "DELETE FROM ddl_log");

        await move.SucceedAsync();
        await move.OnTargetAsync("CREATE TEMP TABLE own (id int)");
        await move.SucceedAsync(rollback: true);

        var logged = await move.OfSourceAsync("ARRAY (SELECT tag FROM ddl_log)");
        Assert.Contains("CREATE TABLE", logged, StringComparison.Ordinal);

        // In the active database, an ENABLE ALWAYS trigger does fire for the move's statements. Preflight reports this.
        Assert.True(state == "ENABLE ALWAYS" || logged == """{"CREATE TABLE"}""", logged);

        // Reverse replication does not advance the old database's sequence. The comparison of the dumps runs DDL there.
        await move.CompleteAsync();
        await move.OnTargetAsync("SELECT setval('ddl_log_id_seq', 1000)");
    }

    [Theory]
    [InlineData(SwitchoverEngine.Logical)]
    [InlineData(SwitchoverEngine.Changelog, Traits = ["Run", "soak"])]
    public async Task A_subscription_runs_only_while_its_database_is_active(SwitchoverEngine engine)
    {
        const string Prices = "CREATE TABLE prices (id int PRIMARY KEY);";
        const string Enabled = "SELECT subenabled FROM pg_subscription WHERE subname = 'prices'";
        await using var feed = await Move.CreateAsync(servers, engine, "SELECT");
        await using var move = await Move.CreateAsync(servers, engine, Prices);
        await feed.OnTargetAsync(Prices + "INSERT INTO prices VALUES (1); CREATE PUBLICATION prices FOR TABLE prices");
        await move.OnSourceAsync($"CREATE SUBSCRIPTION prices CONNECTION '{feed.Options.TargetUri}' PUBLICATION prices");
        await RowsAsync("1");
        await move.RunAsync(before: "flip", meanwhile: () => move.OnSourceAsync("CREATE VIEW late AS SELECT"));
        await move.OnSourceAsync("DROP VIEW late");
        Assert.Equal("true", await move.OfSourceAsync(Enabled));

        var report = await move.SucceedAsync();

        Assert.Equal("false", await move.OfSourceAsync(Enabled));
        Assert.Contains(report.Steps, s => s.Detail.Contains("subscription prices is disabled (slot prices", StringComparison.Ordinal));
        await feed.OnTargetAsync("INSERT INTO prices VALUES (2)");
        await move.SucceedAsync(rollback: true);
        await RowsAsync("2");

        Task RowsAsync(string count) =>
            Poll.UntilAsync("the rows arrive", async () => await move.OfSourceAsync("SELECT count(*) FROM prices") == count);
    }

    [Fact]
    public async Task The_inactive_database_refuses_sequence_values_and_new_large_objects()
    {
        string[] sequences = ["t_id_seq", "hilo", "unused", "down"];
        await servers.Target.ExecuteAsync(Owner);
        await using var move = await Move.CreateAsync(servers, SwitchoverEngine.Changelog, Owner + Table + """
            CREATE SEQUENCE hilo INCREMENT 50 CYCLE; CREATE SEQUENCE unused START 7; CREATE SEQUENCE down INCREMENT -1;
            SELECT nextval('hilo'), nextval('down');
            """);

        // This value is drawn after the positions were copied.
        await move.SucceedAsync(before: "flip", meanwhile: () => move.OnSourceAsync("SELECT nextval('hilo')"));

        foreach (var sequence in sequences)
        {
            Assert.Equal(SequenceAtItsLimit, await RefusalAsync($"SELECT nextval('{sequence}')"));
        }

        Assert.Equal(PostgresErrorCodes.InsufficientPrivilege, await RefusalAsync("SET ROLE shop; SELECT lo_from_bytea(0, 'lost')"));
        var next = $"ARRAY[{string.Join(", ", sequences.Select(s => $"nextval('{s}')"))}]";
        Assert.Equal("{2,101,7,-2}", await move.OfTargetAsync(next));
        await move.SucceedAsync(rollback: true);
        Assert.Equal("{3,151,8,-3}", await move.OfSourceAsync(next));
        await move.OnSourceAsync("SET ROLE shop; SELECT lo_from_bytea(0, 'kept')");

        async Task<string> RefusalAsync(string sql) =>
            (await Assert.ThrowsAsync<PostgresException>(() => move.OnSourceAsync(sql))).SqlState;
    }

    [Fact]
    public async Task A_transaction_with_a_snapshot_from_before_the_cutover_cannot_write_after_it()
    {
        await using var move = await Move.CreateAsync(servers, SwitchoverEngine.Changelog, Table);
        await using var old = await SwitchoverServers.ConnectAsync(move.Options.SourceUri, "stray");
        await move.SucceedAsync(
            before: "fence", meanwhile: () => OnOldAsync("UPDATE t SET id = id; COMMIT; BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1"));

        var refusal = await Assert.ThrowsAsync<PostgresException>(() => OnOldAsync("UPDATE t SET id = id"));

        Assert.Equal(PostgresErrorCodes.ReadOnlySqlTransaction, refusal.SqlState);

        Task OnOldAsync(string sql) => PgCluster.Switchover.Sql.ExecuteAsync(old, sql, TestContext.Current.CancellationToken);
    }
}
