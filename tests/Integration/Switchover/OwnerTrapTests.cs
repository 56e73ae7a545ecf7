using Npgsql;
using PgCluster.Switchover;
using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Switchover;

/// <summary>A superuser moves a database whose owner has set traps.</summary>
[Collection<PublishingGroup>]
[Trait("Run", "all")]
public sealed class OwnerTrapTests(PublishingServers servers)
{
    // A restore evaluates the traps of the other kind, so the plan refuses to copy their schema.
    private const TrapKinds Restorable = TrapKinds.All & ~TrapKinds.Definitions;

    private const string Application = """
        CREATE DOMAIN traps.word AS text CHECK (traps.fire('domain check') AND VALUE <> '');
        CREATE FUNCTION traps.double(n int) RETURNS int IMMUTABLE LANGUAGE sql AS $$ SELECT n * 2 * traps.fire('inlined')::int $$;
        CREATE TABLE traps.keyed (mood traps.mood, word traps.word, words traps.word[], at regclass, PRIMARY KEY (mood, word));
        CREATE TABLE traps.child (
          id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, parent int REFERENCES traps.indexed, CHECK (traps.fire('table check')),
          twice int GENERATED ALWAYS AS (traps.double(parent)) STORED);
        COMMENT ON CONSTRAINT child_parent_fkey ON traps.child IS 'its parent';
        CREATE FUNCTION traps.is_valid(traps.child) RETURNS boolean LANGUAGE sql AS $$ SELECT traps.fire('late check') $$;
        ALTER TABLE traps.child ADD CHECK (traps.is_valid(child.*));
        CREATE TABLE traps.keyless AS SELECT 1 AS id; CREATE INDEX ON traps.keyless ((id + traps.fire('whole row')::int));
        CREATE TABLE traps.months (id int PRIMARY KEY) PARTITION BY LIST (id); CREATE INDEX ON traps.months (traps.double(id));
        CREATE TABLE traps.month PARTITION OF traps.months DEFAULT; INSERT INTO traps.months VALUES (1);
        ALTER TABLE traps.child ADD FOREIGN KEY (parent) REFERENCES traps.months;
        ALTER TABLE traps.months ADD FOREIGN KEY (id) REFERENCES traps.indexed, ADD CHECK (traps.fire('inherited check')) NOT VALID;
        CREATE MATERIALIZED VIEW traps.totals AS SELECT count(*), traps.fire('materialized view') FROM traps.child;
        """;

    private const string Write = $"""
        {OwnerTraps.WriteSql};
        INSERT INTO traps.child (parent) VALUES (1); UPDATE traps.keyless SET id = id + 1;
        INSERT INTO traps.keyed SELECT 'calm', concat('w ', count(*)), ARRAY['a'], 'traps.child' FROM traps.keyed;
        UPDATE traps.keyed SET mood = 'wild' WHERE word = (SELECT max(word) FROM traps.keyed)
        """;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(SwitchoverEngine.Logical)]
    [InlineData(SwitchoverEngine.Changelog)]
    public async Task No_trap_runs_as_a_superuser_in_a_move_and_its_rollback(SwitchoverEngine engine)
    {
        var schema = engine == SwitchoverEngine.Logical ? Application : $"{Application}; ALTER TABLE traps.keyless ADD PRIMARY KEY (id)";
        await using var trapped = await Trapped.CreateAsync(servers, engine, Restorable, $"{schema}; {Write}");
        var move = trapped.Move;

        await move.SucceedAsync(before: "catchup", meanwhile: () => trapped.OnSourceAsync(Write));
        trapped.Traps.AssertNoneFired("the move");

        await trapped.OnTargetAsync($"TRUNCATE traps.hooked; {Write}");
        await move.SucceedAsync(rollback: true, before: "fence", meanwhile: () => trapped.OnTargetAsync(Write));
        await move.CompleteAsync();
        await using var client = move.Open();
        var differences = await client.CompareAsync(move.Options, Token);

        trapped.Traps.AssertNoneFired("the rollback");
        Assert.Empty(differences);
    }

    [Theory]
    [InlineData(SwitchoverEngine.Logical)]
    [InlineData(SwitchoverEngine.Changelog, Traits = ["Run", "soak"])]
    public async Task Code_that_the_owner_adds_to_a_prepared_target_runs_as_the_owner(SwitchoverEngine engine)
    {
        const string Parts = """
            CREATE TABLE traps.large (id int PRIMARY KEY, filler text) WITH (fillfactor = 10);
            CREATE INDEX ON traps.large ((id + traps.fire('index of a table in parts')::int));
            ALTER TABLE traps.part ADD PRIMARY KEY (id);
            """;
        const string Late = """
            ALTER TABLE traps.hooked ENABLE ALWAYS TRIGGER trigger, ENABLE ALWAYS TRIGGER truncation;
            CREATE TRIGGER late BEFORE INSERT ON traps.part EXECUTE FUNCTION traps.on_change();
            ALTER TABLE traps.part ENABLE ALWAYS TRIGGER late
            """;
        await using var trapped = await Trapped.CreateAsync(servers, engine, TrapKinds.All, Parts);
        var move = trapped.Move;
        await trapped.SetOnTargetAsync(TrapKinds.All, Parts);
        await trapped.OnSourceAsync("INSERT INTO traps.large SELECT n, repeat('x', 900) FROM generate_series(1, 8300) n");
        move.Options = move.Options with { CopySchema = false, TruncateTarget = true };

        var report = await move.RunAsync(before: "copy", meanwhile: () => trapped.OnTargetAsync(Late));
        Assert.Contains("trigger late", report.Error, StringComparison.Ordinal);
        await move.ResetAsync();
        await trapped.OnTargetAsync("DROP TRIGGER late ON traps.part");
        await move.SucceedAsync(
            before: "fence",
            meanwhile: () => trapped.OnSourceAsync("INSERT INTO traps.checked VALUES (2); INSERT INTO traps.parted VALUES (1)"));

        trapped.Traps.AssertNoneFired("the move");
    }

    [Theory]
    [InlineData("CREATE TABLE t (id int PRIMARY KEY, n int GENERATED ALWAYS AS (id * traps.fire('column')::int) STORED)")]
    [InlineData("CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE p (id int) PARTITION BY LIST ((id * traps.fire('key')::int))")]
    [InlineData("CREATE DOMAIN d AS int CHECK (traps.fire('literal')); CREATE TABLE t (id int PRIMARY KEY, a d[] DEFAULT '{1}')")]
    [InlineData("""
        CREATE DOMAIN d AS int CHECK (traps.fire('literal')); CREATE TABLE t (id int PRIMARY KEY, a d[]);
        CREATE POLICY p ON t USING (a = '{1}')
        """)]
    [InlineData("""
        CREATE DOMAIN d AS int CHECK (query_to_xml('SELECT traps.fire(''query'')', true, true, '') IS NOT NULL);
        CREATE TABLE t (id int PRIMARY KEY, a d[] DEFAULT '{1}')
        """)]
    public async Task A_schema_whose_restore_would_run_code_is_refused_in_the_plan_and_in_the_run(string schema)
    {
        await using var trapped = await Trapped.CreateAsync(
            servers, SwitchoverEngine.Changelog, TrapKinds.None, $"SET search_path = public; {schema}");

        var check = (await trapped.Move.CheckAsync())["SchemaRestore"];
        await using var databases = SwitchoverServers.Open(trapped.Move.Options);
        using var transfer = new SchemaTransfer(databases, trapped.Move.Options, null, TimeProvider.System);
        var error = await Record.ExceptionAsync(() => transfer.PreDataAsync(Token));

        trapped.Traps.AssertNoneFired("the restore");
        Assert.Contains("ordinary role's code", check.Evidence, StringComparison.Ordinal);
        Assert.Contains("omit -CopySchema", check.Remedy, StringComparison.Ordinal);
        Assert.Contains("ordinary role's code", error?.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_plan_refuses_a_partitioned_index_whose_attachment_would_run_code()
    {
        await using var trapped = await Trapped.CreateAsync(servers, SwitchoverEngine.Changelog, TrapKinds.None, """
            CREATE TABLE traps.t (id int PRIMARY KEY) PARTITION BY LIST (id); CREATE TABLE traps.rest PARTITION OF traps.t DEFAULT;
            CREATE INDEX ON traps.t ((id + traps.fire('partitioned index')::int))
            """);

        var check = (await trapped.Move.CheckAsync())["SchemaRestore"];

        trapped.Traps.AssertNoneFired("the plan");
        Assert.Contains("ordinary role's code", check.Evidence, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_superuser_neither_adopts_the_owners_functions_nor_uses_a_schema_of_the_owner()
    {
        await using var trapped = await Trapped.CreateAsync(servers, SwitchoverEngine.Changelog, TrapKinds.Indexes, "SELECT");
        var move = trapped.Move;
        move.Options = move.Options with { NoOwner = true };
        Assert.Contains("would own the code", (await move.CheckAsync())["SchemaRestore"].Evidence, StringComparison.Ordinal);

        await trapped.OnSourceAsync("""
            CREATE SCHEMA pgcluster_switchover;
            CREATE VIEW pgcluster_switchover.state AS
              SELECT 'idle'::text AS current_state, NULL::uuid AS db_id, NULL::uuid AS run_id, NULL::jsonb AS definition
              WHERE traps.fire('state')
            """);
        var check = (await move.CheckAsync())["SourceReachable"];
        var errors = new[] { await Record.ExceptionAsync(move.DefineAsync), await Record.ExceptionAsync(move.StatusAsync) };
        await trapped.OnSourceAsync("DROP SCHEMA pgcluster_switchover CASCADE");

        trapped.Traps.AssertNoneFired("the refusal");
        Assert.Contains("drop that schema", check.Remedy, StringComparison.Ordinal);
        Assert.All(errors, error => Assert.Equal(Reason.AccessDenied, Assert.IsType<PgClusterException>(error).Reason));
    }

    [Theory]
    [InlineData("verify", "ALTER TABLE traps.indexed RENAME TO old; CREATE VIEW traps.indexed AS TABLE traps.lure")]
    [InlineData("sequences", "ALTER SCHEMA counters RENAME TO old; CREATE SCHEMA counters; CREATE VIEW counters.next AS TABLE traps.lure")]
    [InlineData("seal", "ALTER SEQUENCE counters.next RENAME TO old; CREATE VIEW counters.next AS TABLE traps.lure")]
    public async Task A_view_that_takes_the_name_of_a_table_or_sequence_is_not_read_as_a_superuser(string step, string swap)
    {
        await using var trapped = await Trapped.CreateAsync(servers, SwitchoverEngine.Changelog, TrapKinds.Indexes, """
            CREATE SCHEMA counters; CREATE SEQUENCE counters.next;
            CREATE VIEW traps.lure AS SELECT 1 AS id, 1::bigint AS last_value, true AS is_called WHERE traps.fire('swapped view')
            """);
        trapped.Move.ExpectedInDumps = ".";

        var report = await trapped.Move.RunAsync(before: step, meanwhile: () => trapped.OnSourceAsync(swap));

        trapped.Traps.AssertNoneFired("the move");
        Assert.NotNull(report.Error);
    }

    [Fact]
    public async Task A_superusers_foreign_key_and_materialized_view_run_no_code_of_the_tables_that_they_read()
    {
        await using var trapped = await Trapped.CreateAsync(servers, SwitchoverEngine.Changelog, TrapKinds.None, """
            CREATE TABLE traps.plain (id int PRIMARY KEY); CREATE TABLE traps.parent (id int PRIMARY KEY);
            INSERT INTO traps.plain VALUES (1); INSERT INTO traps.parent VALUES (1)
            """);
        var move = trapped.Move;
        await move.OnSourceAsync("""
            CREATE TABLE child (id int PRIMARY KEY REFERENCES traps.parent); INSERT INTO child VALUES (1);
            CREATE MATERIALIZED VIEW of_plain AS TABLE traps.plain; CREATE MATERIALIZED VIEW of_parent AS TABLE traps.parent
            """);
        await trapped.OnSourceAsync("""
            CREATE FUNCTION traps.shift(n int) RETURNS int IMMUTABLE LANGUAGE sql AS $$ SELECT n + traps.fire('inlined')::int $$;
            CREATE INDEX ON traps.parent (traps.shift(id))
            """);

        var report = await move.RunAsync();

        trapped.Traps.AssertNoneFired("the move");
        Assert.Matches("1 materialized views refreshed; .*of_parent .*superuser", report.Steps.Single(s => s.Name == "analyze").Detail);
    }

    [Fact]
    public async Task The_owner_cannot_change_the_target_between_its_tables_and_its_indexes()
    {
        await using var trapped = await Trapped.CreateAsync(servers, SwitchoverEngine.Changelog, TrapKinds.Indexes, "SELECT");
        const string Change = "CREATE TABLE traps.other (); DROP TABLE traps.other";
        Exception? error = null;

        await trapped.Move.SucceedAsync(
            before: "indexes", meanwhile: async () => error = await Record.ExceptionAsync(() => trapped.OnTargetAsync(Change)));

        Assert.Equal(PostgresErrorCodes.InsufficientPrivilege, Assert.IsType<PostgresException>(error).SqlState);
        await trapped.OnTargetAsync(Change);
    }

    [Fact]
    public async Task Tables_that_the_owner_cannot_write_are_replicated_by_a_role_that_is_dropped_afterwards()
    {
        await using var trapped = await Trapped.CreateAsync(servers, SwitchoverEngine.Logical, TrapKinds.None, """
            CREATE FUNCTION traps.confined() RETURNS boolean LANGUAGE plpgsql AS $$
            BEGIN
              IF (SELECT rolsuper FROM pg_roles WHERE rolname = current_user) THEN
                PERFORM traps.record('worker');
              ELSIF current_user ~ '^pgcluster_' THEN
                EXECUTE format('ALTER SUBSCRIPTION %I CONNECTION %L', current_user, 'dbname=missing');
                RAISE 'the worker has changed its subscription';
              END IF;
              RETURN true;
            EXCEPTION WHEN insufficient_privilege THEN
              RETURN true;
            END $$;
            CREATE TABLE traps.parent (id int PRIMARY KEY CHECK (traps.confined())); INSERT INTO traps.parent VALUES (1);
            CREATE TABLE traps.hidden (id int PRIMARY KEY REFERENCES traps.parent); INSERT INTO traps.hidden VALUES (1);
            CREATE POLICY none ON traps.parent USING (false) WITH CHECK (true);
            ALTER TABLE traps.parent ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY
            """);
        var move = trapped.Move;
        await move.OnSourceAsync("CREATE TABLE public.of_postgres (id int PRIMARY KEY)");

        await move.SucceedAsync(before: "fence", meanwhile: async () =>
        {
            await trapped.OnSourceAsync("INSERT INTO traps.parent VALUES (2)");
            await move.OnSourceAsync("INSERT INTO public.of_postgres VALUES (1)");
        });
        var role = await move.OfSourceAsync("SELECT subowner::regrole FROM pg_subscription WHERE subname ~ '^pgcluster_back'");
        Assert.StartsWith("pgcluster_back_", role, StringComparison.Ordinal);
        await move.CompleteAsync();

        trapped.Traps.AssertNoneFired("the move");
        Assert.Equal("true", await move.OfSourceAsync($"to_regrole('{role}') IS NULL"));
        await move.AssertEqualAsync();
    }

    /// <summary>A move between two databases of one ordinary role.</summary>
    private sealed class Trapped(PublishingServers servers, Move move, string owner) : IAsyncDisposable
    {
        public Move Move => move;

        public OwnerTraps Traps { get; } = new(owner);

        public static async Task<Trapped> CreateAsync(PublishingServers servers, SwitchoverEngine engine, TrapKinds kinds, string schema)
        {
            var owner = $"owner_{Guid.NewGuid():N}";
            await servers.Source.ExecuteAsync($"CREATE ROLE {owner} LOGIN");
            await servers.Target.ExecuteAsync($"CREATE ROLE {owner} LOGIN");
            var trapped = new Trapped(servers, await Move.CreateAsync(servers, engine, "SELECT", like: $"OWNER {owner}"), owner);
            await trapped.SetAsync(servers.Source, kinds, schema);
            return trapped;
        }

        public Task SetOnTargetAsync(TrapKinds kinds, string schema) => SetAsync(servers.Target, kinds, schema);

        public Task OnSourceAsync(string sql) => RunAsync(servers.Source, sql);

        public Task OnTargetAsync(string sql) => RunAsync(servers.Target, sql);

        public async ValueTask DisposeAsync()
        {
            // The comparison of the dumps runs as an ordinary superuser session.
            await servers.Source.ExecuteAsync($"ALTER DATABASE {move.Name} RESET ALL");
            await servers.Target.ExecuteAsync($"ALTER DATABASE {move.Name} RESET ALL");
            await move.DisposeAsync();
        }

        private async Task SetAsync(PostgresInstance server, TrapKinds kinds, string schema)
        {
            await using var session = await ConnectAsync(server);
            await Traps.SetAsync(session, kinds);
            await OwnerTraps.RunAsync(session, schema);
        }

        private async Task RunAsync(PostgresInstance server, string sql)
        {
            await using var session = await ConnectAsync(server);
            await OwnerTraps.RunAsync(session, sql);
        }

        private Task<NpgsqlConnection> ConnectAsync(PostgresInstance server) => SwitchoverServers.ConnectAsync(
            $"{SwitchoverServers.Uri(server, move.Name, owner)}?options=-csearch_path%3Dpg_catalog", "owner");
    }
}
