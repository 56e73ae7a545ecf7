using Npgsql;
using PgCluster.Adapters.Postgres;
using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Postgres;

/// <summary>Compares the search with what PostgreSQL really runs in the restore of a schema, and in the planning of a query.</summary>
[Trait("Run", "all")]
public sealed class OwnerCodeSearchTests
{
    // Only a superuser can read pg_authid. The warning reaches the client also from a read-only transaction.
    private const string CommonSql = """
        CREATE FUNCTION fire(text) RETURNS text IMMUTABLE LANGUAGE plpgsql AS $$
          BEGIN
            IF pg_catalog.has_table_privilege('pg_catalog.pg_authid', 'SELECT') THEN
              RAISE EXCEPTION 'trap ran as a superuser';
            END IF;
            RETURN $1;
          END $$;
        CREATE TABLE t (id int PRIMARY KEY, name text, data jsonb);
        """;

    private const string Domain = "CREATE DOMAIN email AS text CHECK (fire(VALUE) IS NOT NULL);";
    private const string Wrapper = "CREATE FUNCTION wrap(text) RETURNS text IMMUTABLE LANGUAGE sql";

    // A restore resolves the conversion to the newer cast. Only that of pg_upgrade validates an inherited constraint, and so runs it.
    private const string LateCast = """
        CREATE TYPE mood AS ENUM ('calm'); ALTER TABLE t ADD CHECK (name <> 'calm'::mood::text); CREATE TABLE child () INHERITS (t);
        CREATE FUNCTION text_of(mood) RETURNS text IMMUTABLE LANGUAGE sql AS $$ SELECT public.fire('a') $$;
        CREATE CAST (mood AS text) WITH FUNCTION text_of
        """;

    private const string Use = "ALTER TABLE t ADD CHECK (wrap(name) <> '') NOT VALID; CREATE INDEX ON t (wrap(name));";

    private static readonly string[] Harmless =
    [
        $"{Wrapper} AS $$ SELECT public.unaccent('public.unaccent', $1) $$; {Use} CREATE INDEX ON t (lower(wrap(name)))",
        $"{Wrapper} RETURN public.unaccent('public.unaccent', $1); {Use}",
        $"{Wrapper} AS $$ SELECT translate($1, 'é', 'e') $$; ALTER TABLE t ADD folded text GENERATED ALWAYS AS (wrap(name)) STORED",
        "CREATE INDEX ON t (fire(lower(name))); CREATE INDEX ON t (fire(data ->> 'key')) WHERE fire(id::text) <> ''",
        "CREATE INDEX ON t (fire(coalesce(name, ''))); CREATE TABLE p (name text) PARTITION BY LIST (fire(name))",
        $"{Domain} CREATE TABLE u (mail email DEFAULT 'a', others email[]); CREATE VIEW v AS TABLE u; CREATE INDEX ON u (lower(mail));"
            + "CREATE FUNCTION users() RETURNS SETOF u LANGUAGE sql AS 'TABLE public.u'",
    ];

    private static readonly string[] Traps =
    [
        "CREATE INDEX ON t ((name || fire('a')))",
        "CREATE INDEX ON t (fire(name || NULL))",
        "CREATE INDEX ON t (fire(CASE WHEN false THEN name ELSE 'a' END))",
        $"{Wrapper} AS $$ SELECT 'a' $$; CREATE INDEX ON t (fire(wrap(name)))",
        $"{Wrapper} AS $$ SELECT $1 || public.FIRE('a') $$; {Use}",
        $"{Wrapper} AS $$ SELECT $1 || public.U&\"f\\0069re\"('a') $$; {Use}",
        $"{Wrapper} RETURN $1 || fire('a'); {Use}",
        $"CREATE OPERATOR !!! (RIGHTARG = text, FUNCTION = fire); {Wrapper} AS $$ SELECT $1 || OPERATOR(public.!!!) 'a' $$; {Use}",
        "CREATE FUNCTION wrap(text, text DEFAULT fire('a')) RETURNS text IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN $1; END';" + Use,
        $"{Domain} {Wrapper} AS $$ SELECT $1 || ('{{a}}'::public.email[])[1] $$; {Use}",
        $"{Domain} CREATE TABLE u (others email[] DEFAULT '{{a}}')",
        $"{Domain} CREATE TABLE u (mail email); CREATE VIEW v AS SELECT '(a)'::u AS one",
        $"{Domain} CREATE TABLE p (mail email) PARTITION BY LIST (mail); CREATE TABLE part PARTITION OF p FOR VALUES IN ('a')",
        $"{Domain} CREATE FUNCTION keep(email, text) RETURNS email LANGUAGE sql AS 'SELECT $1';"
            + "CREATE AGGREGATE kept(text) (SFUNC = keep, STYPE = email, INITCOND = 'a')",
        "CREATE DOMAIN constant AS text CHECK (fire('a') <> ''); CREATE INDEX ON t ((name::constant))",
    ];

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_search_finds_every_trap_and_accepts_ordinary_schemas()
    {
        await using var lab = new StreamingLab();
        await lab.StartAsync("fsync = off", "pg01");
        await lab.QueryAsync("pg01", "CREATE ROLE app LOGIN");
        List<string> faults = [];
        var fired = 0;
        foreach (var (index, schema) in Harmless.Concat(Traps).Append(LateCast).Index())
        {
            var database = $"schema{index}";
            await CreateAsync(lab, database, schema);
            await using var session = await OpenAsync(lab, database, "postgres");
            await OwnerTraps.RunAsync(session, "SET search_path = pg_catalog; SET constraint_exclusion = off; SET jit = off");

            var calls = await OwnerCodeSearch.FindAsync(session, Token);
            var isExposed = (await OwnerCodeSearch.FindExposedTablesAsync(session, Token)).Count > 0;
            var firesInRestore = await FiresInRestoreAsync(lab, database);
            var firesInQuery = await FiresInQueryAsync(session);

            fired += firesInRestore || firesInQuery ? 1 : 0;
            var isTrap = !Harmless.Contains(schema);
            StreamingLab.Write($"restore {firesInRestore}, query {firesInQuery}, {calls.Count} calls, exposed {isExposed}: {schema}");
            if (isTrap != calls.Count > 0 || (firesInQuery && !isExposed) || (!isTrap && (firesInRestore || isExposed)))
            {
                faults.Add(schema);
            }
        }

        Assert.Empty(faults);
        Assert.Equal(Traps.Length, fired);
    }

    private static async Task CreateAsync(StreamingLab lab, string database, string schema)
    {
        await lab.QueryAsync("pg01", $"CREATE DATABASE {database} OWNER app");
        await using var owner = await OpenAsync(lab, database, "app");
        await OwnerTraps.RunAsync(owner, "CREATE EXTENSION unaccent");

        // The driver would split a statement that ends with RETURN.
        await OwnerTraps.RunAsync(owner, $"DO $all$ BEGIN EXECUTE $sql$ {CommonSql} {schema} $sql$; END $all$");
    }

    private static async Task<bool> FiresInQueryAsync(NpgsqlConnection session)
    {
        try
        {
            await OwnerTraps.RunAsync(session, "SELECT FROM public.t");
            return false;
        }
        catch (PostgresException e) when (e.MessageText.StartsWith("trap", StringComparison.Ordinal))
        {
            return true;
        }
    }

    private static async Task<bool> FiresInRestoreAsync(StreamingLab lab, string database)
    {
        await lab.QueryAsync("pg01", $"CREATE DATABASE {database}_copy OWNER app");
        var server = $"--host=127.0.0.1 --port={lab.Options("pg01").Port} --username=postgres";
        var result = await ProgramRunner.RunAsync(
            new("sh", ["-c", $"pg_dump {server} --schema-only {database} | psql {server} -X -q {database}_copy"]),
            TimeSpan.FromMinutes(1), TimeProvider.System, Token);
        Assert.DoesNotContain("pg_dump: error", result.Error, StringComparison.Ordinal);
        return result.Error.Contains("trap ran as a superuser", StringComparison.Ordinal);
    }

    private static async Task<NpgsqlConnection> OpenAsync(StreamingLab lab, string database, string user)
    {
        var session = new NpgsqlConnection(PostgresInstance.ConnectionString(lab.Options("pg01").Port, database, user));
        await session.OpenAsync(Token);
        return session;
    }
}
