using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Switchover;

/// <summary>A superuser moves an application that has the usual functions. The protection from its owner must not be in the way.</summary>
[Collection<PublishingGroup>]
[Trait("Run", "all")]
public sealed class OrdinaryOwnerTests(PublishingServers servers)
{
    private const string Table = "CREATE TABLE public.t (id int PRIMARY KEY); INSERT INTO public.t VALUES (1)";

    private const string Application = """
        SET search_path = public;
        CREATE EXTENSION unaccent; CREATE EXTENSION pg_trgm; CREATE EXTENSION citext; CREATE SCHEMA util;
        CREATE FUNCTION util.is_email(text) RETURNS boolean IMMUTABLE LANGUAGE sql AS $$ SELECT $1 ~ '@' $$;
        CREATE FUNCTION util.f_unaccent(text) RETURNS text IMMUTABLE STRICT LANGUAGE sql
          AS $$ SELECT public.unaccent('public.unaccent', $1) $$;
        CREATE FUNCTION util.shard(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN RETURN $1 % 2; END $$;
        CREATE FUNCTION util.tenant() RETURNS int STABLE LANGUAGE sql AS $$ SELECT current_setting('app.tenant', true)::int $$;
        REVOKE EXECUTE ON ALL FUNCTIONS IN SCHEMA util FROM PUBLIC;
        CREATE DOMAIN email AS citext CHECK (util.is_email(VALUE));
        CREATE TYPE address AS (street text, town text);
        CREATE TABLE people (
          id serial PRIMARY KEY, name text, mail email UNIQUE DEFAULT 'a@b', others email[] DEFAULT '{}', home address DEFAULT '(a,b)',
          plain text GENERATED ALWAYS AS (util.f_unaccent(name)) STORED, tenant int DEFAULT 1,
          words tsvector GENERATED ALWAYS AS (to_tsvector('english', util.f_unaccent(name))) STORED);
        CREATE INDEX ON people USING gin (util.f_unaccent(name) gin_trgm_ops);
        CREATE INDEX ON people (id) WHERE home <> '(a,b)'::address;
        CREATE VIEW contacts AS SELECT id, coalesce(others, '{}') AS others FROM people;
        CREATE POLICY own ON people USING (tenant = util.tenant());
        CREATE TABLE events (id int PRIMARY KEY, person int REFERENCES people, title text) PARTITION BY RANGE (id);
        CREATE TABLE early PARTITION OF events FOR VALUES FROM (0) TO (2); CREATE TABLE late PARTITION OF events DEFAULT;
        CREATE INDEX ON events (lower(util.f_unaccent(title)));
        CREATE TABLE shards (id int) PARTITION BY LIST (util.shard(id));
        CREATE TABLE shard PARTITION OF shards (PRIMARY KEY (id)) FOR VALUES IN (0, 1);
        CREATE MATERIALIZED VIEW names AS SELECT util.f_unaccent(name) FROM people;
        INSERT INTO people (name) VALUES ('Zoë'); INSERT INTO events VALUES (1, 1, 'Café'); INSERT INTO shards VALUES (1);
        ALTER TABLE people ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY
        """;

    private const string Write = """
        INSERT INTO people (name, mail, others) SELECT 'René', count(*) || '@c', '{x@y}' FROM people;
        UPDATE people SET name = name || 'é'; INSERT INTO events SELECT max(id) + 1, 1, 'Été' FROM events;
        INSERT INTO shards SELECT max(id) + 1 FROM shards
        """;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(SwitchoverEngine.Logical)]
    [InlineData(SwitchoverEngine.Changelog)]
    public async Task The_schema_of_a_group_role_moves_and_comes_back(SwitchoverEngine engine)
    {
        await using var trapped = await Trapped.CreateAsync(servers, engine, TrapKinds.None, Application);
        var move = trapped.Move;
        await servers.Source.ExecuteAsync($"ALTER ROLE {trapped.Owner} NOLOGIN; REVOKE ALL ON DATABASE {move.Name} FROM PUBLIC");
        await servers.Target.ExecuteAsync($"ALTER ROLE {trapped.Owner} NOLOGIN");

        await move.SucceedAsync(before: "fence", meanwhile: () => move.OnSourceAsync(Write));
        await move.OnTargetAsync(Write);
        await move.SucceedAsync(rollback: true);

        await move.AssertEqualAsync();
    }

    [Fact]
    public async Task Reverse_replication_continues_when_the_application_is_locked_out_of_the_old_database()
    {
        await using var trapped = await Trapped.CreateAsync(servers, SwitchoverEngine.Logical, TrapKinds.None, Table);
        var move = trapped.Move;
        move.ExpectedInDumps = "^. REVOKE ";
        await move.SucceedAsync();

        await move.OnSourceAsync($"""
            ALTER ROLE {trapped.Owner} NOLOGIN CONNECTION LIMIT 0; REVOKE CONNECT ON DATABASE {move.Name} FROM PUBLIC, {trapped.Owner}
            """);
        await move.OnSourceAsync("SELECT pg_terminate_backend(pid, 5000) FROM pg_stat_subscription");
        await trapped.OnTargetAsync("INSERT INTO public.t VALUES (2)");

        await Poll.UntilAsync("the row arrives", async () => await move.OfSourceAsync("SELECT count(*) FROM t") == "2");
    }

    [Fact]
    public async Task The_worker_can_run_a_superusers_check_that_reads_a_table_which_is_not_moved()
    {
        const string Lookup = """
            CREATE SCHEMA lookup; CREATE TABLE lookup.banned (id int);
            CREATE FUNCTION lookup.is_free(n int) RETURNS boolean LANGUAGE plpgsql
              AS $$ BEGIN RETURN n NOT IN (TABLE lookup.banned); END $$;
            """;
        await using var trapped = await Trapped.CreateAsync(servers, SwitchoverEngine.Logical, TrapKinds.None, "SELECT");
        var move = trapped.Move;
        var grants = $"GRANT USAGE ON SCHEMA lookup TO {trapped.Owner}; GRANT SELECT ON lookup.banned TO {trapped.Owner}";
        await move.OnSourceAsync($"{Lookup} {grants}");
        await move.OnSourceAsync("CREATE SCHEMA app; CREATE TABLE app.t (id int PRIMARY KEY CHECK (lookup.is_free(id)))");
        await move.OnTargetAsync($"{Lookup} {grants}");
        move.Options = move.Options with { Schemas = ["app"] };

        await move.SucceedAsync(before: "fence", meanwhile: () => move.OnSourceAsync("INSERT INTO app.t VALUES (1)"));

        Assert.Equal("1", await move.OfTargetAsync("SELECT count(*) FROM app.t"));
    }

    [Fact]
    public async Task The_plan_names_a_check_that_the_owner_of_its_table_may_not_run()
    {
        await using var trapped = await Trapped.CreateAsync(servers, SwitchoverEngine.Logical, TrapKinds.None, Table);
        await trapped.Move.OnSourceAsync("""
            CREATE TABLE banned (id int PRIMARY KEY);
            CREATE FUNCTION is_free(n int) RETURNS boolean LANGUAGE plpgsql AS $$ BEGIN RETURN n NOT IN (TABLE public.banned); END $$;
            ALTER TABLE t ADD CONSTRAINT free CHECK (is_free(id))
            """);

        var check = (await trapped.Move.CheckAsync())["OwnerPrivileges"];

        Assert.Equal(CheckStatus.Failed, check.Status);
        Assert.Matches("check free of public.t .*banned", check.Evidence);
    }

    [Theory]
    [InlineData(SwitchoverEngine.Logical)]
    [InlineData(SwitchoverEngine.Changelog)]
    public async Task NoOwner_gives_triggers_and_views_to_the_superuser_with_a_warning(SwitchoverEngine engine)
    {
        // The target prints the condition of the view "recent" differently, and lacks the owner that would parse it for a comparison.
        await using var trapped = await Trapped.CreateAsync(servers, engine, TrapKinds.None, """
            CREATE SCHEMA app;
            CREATE TABLE app.t (id int PRIMARY KEY, kind varchar, updated_at timestamptz);
            CREATE FUNCTION app.touch() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER
              AS $$ BEGIN PERFORM traps.record('trigger'); NEW.updated_at = now(); RETURN NEW; END $$;
            CREATE TRIGGER touch BEFORE INSERT OR UPDATE ON app.t FOR EACH ROW EXECUTE FUNCTION app.touch();
            ALTER TABLE app.t ENABLE ALWAYS TRIGGER touch;
            CREATE VIEW app.recent AS SELECT id, traps.fire('view') FROM app.t WHERE kind IN ('a', 'b');
            CREATE MATERIALIZED VIEW app.total AS SELECT count(*) FROM app.t;
            INSERT INTO app.t VALUES (1)
            """);
        var move = trapped.Move;
        await servers.Target.ExecuteAsync($"ALTER DATABASE {move.Name} OWNER TO postgres; DROP ROLE {trapped.Owner}");
        move.Options = move.Options with { NoOwner = true };
        move.ExpectedInDumps = " OWNER TO ";

        var checks = await move.CheckAsync();
        await move.SucceedAsync(before: "fence", meanwhile: () => trapped.OnSourceAsync("INSERT INTO app.t VALUES (2)"));

        trapped.Traps.AssertNoneFired("the move");
        Assert.Equal(CheckStatus.Warning, checks["AdoptedCode"].Status);
        Assert.Equal("SECURITY DEFINER function app.touch", checks["AdoptedCode"].Objects[0]);
        await move.AssertEqualAsync();
    }

    [Fact]
    public async Task A_superuser_compares_the_rows_of_a_standby()
    {
        await using var others = await PublishingServers.StartAsync(PostgresInstance.Major, PostgresInstance.Major);
        await using var trapped = await Trapped.CreateAsync(others, SwitchoverEngine.Changelog, TrapKinds.Indexes, Table);
        var move = trapped.Move;
        await trapped.SetOnTargetAsync(TrapKinds.Indexes, Table);
        await trapped.OnTargetAsync("INSERT INTO traps.indexed VALUES (3), (2); UPDATE public.t SET id = 2");
        await trapped.OnSourceAsync("INSERT INTO traps.indexed VALUES (2), (3)");
        await others.Source.ExecuteAsync(
            "DO $$ BEGIN EXECUTE format('COPY (SELECT) TO %L', current_setting('data_directory') || '/standby.signal'); END $$");
        await others.Source.CrashAsync();
        IReadOnlyList<DatabaseDifference> differences;
        try
        {
            await using var client = move.Open();
            differences = await client.CompareAsync(move.Options, Token);
        }
        finally
        {
            await others.Source.ExecuteAsync("SELECT pg_promote()");
        }

        trapped.Traps.AssertNoneFired("the comparison");
        Assert.Equal("public.t", Assert.Single(differences).Name);
    }
}
