using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Switchover;

/// <summary>Databases as people have them: with settings, owners, extensions and old rows.</summary>
[Collection<PublishingGroup>]
[Trait("Run", "all")]
public sealed class OrdinaryDatabaseTests(PublishingServers servers)
{
    private const string Role = "DO 'BEGIN CREATE ROLE shop LOGIN; EXCEPTION WHEN duplicate_object THEN NULL; END';";
    private const string Itself = """
        SELECT concat_ws(' ', datdba::regrole, datconnlimit, shobj_description(oid, 'pg_database'), ARRAY (SELECT unnest(datacl)::text ORDER BY 1),
          ARRAY (SELECT setrole::regrole || unnest(setconfig) FROM pg_db_role_setting WHERE setdatabase = d.oid ORDER BY 1))
        FROM pg_database d WHERE datname = current_database()
        """;

    [Theory]
    [InlineData(SwitchoverEngine.Logical)]
    [InlineData(SwitchoverEngine.Changelog)]
    public async Task A_database_arrives_with_its_settings_statistics_and_views_and_takes_a_truncate_back(SwitchoverEngine engine)
    {
        await servers.Target.ExecuteAsync(Role);
        await using var move = await Move.CreateAsync(servers, engine, Role + """
            CREATE SCHEMA "My, shop"; CREATE TABLE "My, shop".orders (id int PRIMARY KEY) PARTITION BY RANGE (id);
            CREATE TABLE rest PARTITION OF "My, shop".orders DEFAULT WITH (autovacuum_enabled = off); INSERT INTO rest SELECT generate_series(1, 100);
            CREATE TABLE queue (id int PRIMARY KEY); INSERT INTO queue VALUES (1); ALTER TABLE queue OWNER TO shop;
            CREATE VIEW between_them AS SELECT 1::bigint AS n; CREATE MATERIALIZED VIEW outer_one AS TABLE between_them;
            CREATE MATERIALIZED VIEW inner_one AS SELECT count(*) AS n FROM rest; CREATE OR REPLACE VIEW between_them AS TABLE inner_one;
            """);
        await move.OnSourceAsync($"""
            ALTER DATABASE {move.Name} SET search_path = "$user", "My, shop", public; ALTER DATABASE {move.Name} SET timezone = 'Asia/Tokyo';
            ALTER DATABASE {move.Name} SET app.key = 'it''s = a\b'; ALTER ROLE shop IN DATABASE {move.Name} SET statement_timeout = '30s';
            ALTER DATABASE {move.Name} OWNER TO shop; ALTER DATABASE {move.Name} CONNECTION LIMIT 50; COMMENT ON DATABASE {move.Name} IS 'the shop';
            REVOKE CONNECT ON DATABASE {move.Name} FROM PUBLIC; GRANT CONNECT ON DATABASE {move.Name} TO pg_monitor WITH GRANT OPTION;
            """);

        await move.SucceedAsync();

        Assert.Equal(await TwoDatabases.ScalarAsync<string>(move.Source, Itself), await move.OfTargetAsync(Itself));
        Assert.Equal("2", await move.OfTargetAsync("SELECT count(*) FROM pg_stats WHERE tablename IN ('orders', 'rest')"));
        Assert.Equal("100", await move.OfTargetAsync("TABLE outer_one"));
        await move.OnTargetAsync("TRUNCATE queue");
        await move.SucceedAsync(rollback: true);
        await move.AssertEqualAsync();
    }

    [Theory]
    [InlineData(SwitchoverEngine.Logical)]
    [InlineData(SwitchoverEngine.Changelog)]
    public async Task Defaults_that_were_set_for_applications_do_not_reach_the_run(SwitchoverEngine engine)
    {
        await using var move = await Move.CreateAsync(servers, engine, """
            CREATE SCHEMA ext; CREATE EXTENSION ltree SCHEMA ext; CREATE TABLE t (path ext.ltree PRIMARY KEY, day date, span interval, share float8, tags text[] DEFAULT '{NULL}');
            INSERT INTO t VALUES ('a.b', '2026-02-01', '-1 day -2 hours', 0.1::float8 + 0.2); CREATE VIEW pg_namespace AS SELECT 1 AS trap;
            """);
        string[] settings =
        [
            "statement_timeout = 500", "lock_timeout = 1", "idle_in_transaction_session_timeout = 500", "idle_session_timeout = 500", "search_path = public, pg_catalog",
            "default_transaction_isolation = serializable", "DateStyle = 'SQL, DMY'", "IntervalStyle = sql_standard", "extra_float_digits = -5",
            "standard_conforming_strings = off", "quote_all_identifiers = on", .. PostgresInstance.Major >= 17 ? ["transaction_timeout = 500"] : Array.Empty<string>(),
        ];
        var role = $"CREATE ROLE {move.Name} SUPERUSER LOGIN; " + string.Concat(settings.Select(s => $"ALTER ROLE {move.Name} IN DATABASE {move.Name} SET {s}; "));
        await move.OnSourceAsync(role);
        await move.OnTargetAsync(role);
        ConnectAs(move, move.Name);

        // The snapshot of the copy and the session of the lock wait for longer than any of the limits.
        await move.SucceedAsync(before: "copy", meanwhile: () => move.OnSourceAsync("UPDATE t SET day = day + 1; SELECT pg_sleep(1)"));

        await move.AssertEqualAsync();
    }

    [Theory]
    [InlineData("session", "0")]
    [InlineData("transaction", "1min")]
    public async Task Behind_a_pooler_only_a_session_of_its_own_is_changed(string mode, string timeout)
    {
        await using var move = await Move.CreateAsync(servers, SwitchoverEngine.Changelog, "CREATE TABLE t (id int PRIMARY KEY)");
        await move.OnSourceAsync($"ALTER DATABASE {move.Name} SET statement_timeout = '1min'");
        await using var bouncer = await PgBouncerServer.StartAsync(servers.Source, mode, databases: $"app = host=127.0.0.1 port={{0}} dbname={move.Name}");
        move.Options = move.Options with { SourceUri = $"postgresql://postgres@127.0.0.1:{bouncer.Port}/app" };
        await using var databases = SwitchoverServers.Open(move.Options);

        Assert.Equal(timeout, await DatabasePair.ScalarAsync(databases.Source, "SHOW statement_timeout"));
        await (mode == "session" ? move.SucceedAsync() : Task.CompletedTask);
    }

    [Fact]
    public async Task An_owner_who_is_no_superuser_moves_public_with_an_extension_of_another_schema()
    {
        await servers.Source.ExecuteAsync(Role + "GRANT SET ON PARAMETER session_replication_role TO shop");
        await servers.Target.ExecuteAsync(Role + "GRANT SET ON PARAMETER session_replication_role TO shop");
        await using var move = await Move.CreateAsync(
            servers, SwitchoverEngine.Changelog,
            """
            CREATE EXTENSION hstore; CREATE SCHEMA extensions; CREATE EXTENSION citext SCHEMA extensions; GRANT USAGE ON SCHEMA extensions TO shop, pg_monitor;
            ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT SELECT ON TABLES TO shop;
            SET ROLE shop; CREATE TABLE u (mail extensions.citext PRIMARY KEY); INSERT INTO u VALUES ('Ann');
            GRANT SELECT ON u TO pg_monitor; COMMENT ON TABLE u IS 'users'; ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT SELECT ON TABLES TO pg_monitor;
            """,
            like: "OWNER shop");
        await move.OnTargetAsync("CREATE EXTENSION hstore");
        move.Options = move.Options with { Schemas = ["public"] };
        ConnectAs(move, "shop");

        var report = await move.SucceedAsync();

        await move.AssertEqualAsync();
        Assert.Contains("ALTER DEFAULT PRIVILEGES FOR ROLE postgres", report.Steps.Single(s => s.Name == "indexes").Detail, StringComparison.Ordinal);
        Assert.Equal("(t,t,users,shop)", await move.OfTargetAsync("""
            has_schema_privilege('pg_monitor', 'extensions', 'USAGE'), has_table_privilege('pg_monitor', 'u', 'SELECT'), obj_description('u'::regclass),
            (SELECT defaclrole::regrole FROM pg_default_acl)
            """));
    }

    [Theory]
    [InlineData(SwitchoverEngine.Logical)]
    [InlineData(SwitchoverEngine.Changelog)]
    public async Task Bytes_of_no_encoding_arrive_and_a_run_goes_on_once_a_row_has_its_parent(SwitchoverEngine engine)
    {
        await using var move = await Move.CreateAsync(
            servers, engine, "CREATE TABLE customers (id int PRIMARY KEY); CREATE TABLE orders (name text PRIMARY KEY, customer int REFERENCES customers)",
            @"SET session_replication_role = replica; INSERT INTO orders VALUES (E'caf\351', 99)", "ENCODING 'SQL_ASCII' LOCALE 'C' TEMPLATE template0");
        Assert.Contains("orders_customer_fkey", (await move.RunAsync()).Error, StringComparison.Ordinal);

        await move.OnSourceAsync(@"INSERT INTO customers VALUES (99); UPDATE orders SET name = E'th\351'");
        await move.SucceedAsync();

        await move.AssertEqualAsync();
    }

    [Fact]
    public async Task A_row_that_the_target_refuses_is_an_error_of_data()
    {
        await using var move = await Move.CreateAsync(servers, SwitchoverEngine.Changelog, """
            CREATE TABLE kinds (name text PRIMARY KEY); CREATE FUNCTION known(k text) RETURNS boolean LANGUAGE sql STABLE AS 'SELECT EXISTS (SELECT FROM kinds WHERE name = k)';
            CREATE TABLE things (id int PRIMARY KEY, kind text CHECK (known(kind))); INSERT INTO kinds VALUES ('book'); INSERT INTO things VALUES (1, 'book'); DELETE FROM kinds;
            """);
        Assert.Contains("things_kind_check", (await move.CheckAsync())["MutableChecks"].Evidence, StringComparison.Ordinal);

        var report = await move.RunAsync();

        Assert.Equal(Reason.DataRejected, report.ErrorReason);
        Assert.Matches("public.things.*things_kind_check", report.Error);
        await move.OnSourceAsync("DELETE FROM things");
        await move.SucceedAsync();
    }

    private void ConnectAs(Move move, string role) => move.Options = move.Options with
    {
        SourceUri = SwitchoverServers.Uri(servers.Source, move.Name, role), TargetUri = SwitchoverServers.Uri(servers.Target, move.Name, role),
    };
}
