using Npgsql;
using PgCluster.Engine.Access;
using PgCluster.Engine.Cluster;
using PgCluster.Engine.Operations;
using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Postgres;

public sealed class ServingTrialTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_trial_finds_the_faults_and_needs_of_databases_with_unusual_names_and_defaults()
    {
        await using var lab = new PostgresLab();
        var options = await lab.CreatePrimaryAsync("pg01");
        var server = lab.Open(options);
        await server.Process.StartAsync(Token);
        await PostgresLab.QueryAsync(options, """CREATE DATABASE "a;b 'é" ENCODING LATIN1 LOCALE 'C' TEMPLATE template0""");
        await PostgresLab.QueryAsync(options, "CREATE DATABASE shop");
        await PostgresLab.QueryAsync(options with { Database = "a;b 'é" }, "CREATE DATABASE é");
        await PostgresLab.QueryAsync(options with { Database = "shop" }, """
            CREATE EXTENSION hstore; CREATE EXTENSION pg_stat_statements; CREATE ROLE owner VALID UNTIL '-infinity';
            CREATE VIEW pg_proc AS SELECT 1; REVOKE ALL ON DATABASE shop FROM PUBLIC, postgres;
            ALTER DATABASE shop SET search_path = public, pg_catalog; ALTER DATABASE shop SET role = owner;
            ALTER DATABASE shop SET statement_timeout = 1; ALTER DATABASE shop SET default_transaction_read_only = on
            """);

        var survey = await server.Inspection.TryServingAsync(TrialScope.All, [], Token);

        Assert.Equal(
            [("shop", "extension pg_stat_statements", true), ("\uFFFD", "a new session", false)],
            survey.Faults.Select(fault => (fault.Subject, fault.Part, fault.IsCertain)).OrderByDescending(fault => fault.IsCertain));
        Assert.False(survey.IsReadOnly);
        Assert.Contains("hstore", survey.Needs.Libraries);
        Assert.Contains($"postgresql-{PostgresInstance.Major}", survey.Needs.Packages);
        Assert.Equal(0, survey.Access.Roles["owner"].ValidSeconds);
        Assert.Empty(survey.Access.Databases["shop"].Grantees!);
    }

    [Fact]
    public async Task A_repeated_trial_enters_few_databases_and_still_finds_what_has_changed()
    {
        await using var lab = new PostgresLab();
        var options = await lab.CreatePrimaryAsync("pg01", "log_connections = on\nautovacuum = off");
        var server = lab.Open(options);
        await server.Process.StartAsync(Token);
        var library = Path.Combine(options.DataDirectory, "app.so");
        var original = await PostgresLab.QueryAsync(
            options, "SELECT setting || '/fuzzystrmatch.so' FROM pg_config WHERE name = 'PKGLIBDIR'");
        File.Copy(original!, library);
        await PostgresLab.QueryAsync(options, "CREATE DATABASE db0");
        await ChangeAsync("db0", "CREATE FUNCTION soundex(text) RETURNS text AS './app.so' LANGUAGE c STRICT");
        string[] all = [.. Enumerable.Range(0, 6).Select(number => $"db{number}")];
        foreach (var name in all.Skip(1))
        {
            await PostgresLab.QueryAsync(options, $"CREATE DATABASE {name} TEMPLATE db0");
        }

        await AssertTrialAsync(sessions: 6);
        await AssertTrialAsync(sessions: 1);
        await PostgresLab.QueryAsync(options, "SELECT pg_reload_conf()::text");
        await AssertTrialAsync(sessions: 1);

        File.Delete(library);
        await AssertTrialAsync(sessions: null, all);
        File.Copy(original!, library);
        await AssertTrialAsync(sessions: 6);

        // The session stays open, so the server has not counted its last write yet.
        await using var session = await PostgresLab.ConnectAsync(options with { Database = "db1" }, "test");
        await using var command = new NpgsqlCommand("CREATE EXTENSION pg_stat_statements", session);
        await command.ExecuteNonQueryAsync(Token);
        await ChangeAsync("db2", "CREATE EXTENSION pg_stat_statements");
        await PostgresLab.QueryAsync(options, "ALTER DATABASE db3 SET local_preload_libraries = missing");
        var oid = await PostgresLab.QueryAsync(options, "SELECT oid::text FROM pg_database WHERE datname = 'db4'");
        File.Delete(Path.Combine(options.DataDirectory, "base", oid!, "PG_VERSION"));
        await AssertTrialAsync(sessions: null, "db1", "db2", "db3", "db4");

        async Task ChangeAsync(string database, string sql)
        {
            await PostgresLab.QueryAsync(options with { Database = database }, sql);
            await Poll.UntilAsync("the session has ended", async () => await PostgresLab.QueryAsync(
                options, $"SELECT count(*) FROM pg_stat_activity WHERE datname = '{database}'") == "0");
        }

        async Task AssertTrialAsync(int? sessions, params string[] failing)
        {
            var before = CountSessions();
            var survey = await server.Inspection.TryServingAsync(TrialScope.Changed, [], Token);
            Assert.Equal(failing, survey.Faults.Where(fault => fault.IsCertain).Select(fault => fault.Subject).Distinct().Order());
            if (sessions is not null)
            {
                Assert.Equal(sessions, CountSessions() - before);
            }
        }

        int CountSessions() => File.ReadLines(options.LogFile).Count(line => line.Contains(" database=db", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_locale_that_only_the_running_server_finds_is_a_fault_before_the_restart()
    {
        await using var lab = new PostgresLab();
        var options = await lab.CreatePrimaryAsync("pg01");
        var server = lab.Open(options);

        // Like a replaced archive, this directory serves the running postmaster and no process that the agent starts.
        await RunAsync("cp", "-rL", "/usr/lib/locale/C.utf8", Path.Combine(lab.Root, "xx_XX.utf8"));
        await RunAsync(
            "env", $"LOCPATH={lab.Root}", Path.Combine(PostgresBinaries.Find(null), "pg_ctl"), "start", "-D", options.DataDirectory, "-l",
            options.LogFile);
        await PostgresLab.QueryAsync(options, "CREATE DATABASE shop ENCODING UTF8 LOCALE 'xx_XX.utf8' TEMPLATE template0");
        await PostgresLab.QueryAsync(options, "CREATE DATABASE crm ENCODING UTF8 LOCALE 'C.utf8' TEMPLATE template0");
        await PostgresLab.QueryAsync(
            options with { Database = "crm" }, "CREATE COLLATION sorted (locale = 'xx_XX.utf8'); CREATE TABLE t (a text COLLATE sorted)");

        var before = (await server.Inspection.TryServingAsync(TrialScope.All, [], Token)).Faults;
        await server.Process.StopAsync(ShutdownMode.Fast, Token);
        await server.Process.StartAsync(Token);
        var after = (await server.Inspection.TryServingAsync(TrialScope.All, [], Token)).Faults;

        Assert.Equal(["crm", "shop"], before.Select(fault => fault.Subject).Order());
        Assert.All(before, fault => Assert.True(fault is { Part: "locale xx_XX.utf8", IsCertain: true, BeginsAtRestart: true }));
        Assert.Contains(after, fault => fault is { Subject: "shop", Part: "a new session", IsCertain: true });
        Assert.DoesNotContain(after, fault => fault.BeginsAtRestart);

        static Task RunAsync(string program, params string[] arguments) => ProgramRunner.RunCheckedAsync(
            new(program, arguments) { Account = PostgresLab.Account, WorkingDirectory = "/" }, Reason.PostgresUnavailable,
            TimeSpan.FromMinutes(1), TimeProvider.System, Token);
    }

    [Fact]
    public async Task A_server_that_has_run_out_of_transaction_IDs_fails_with_the_slot_that_holds_them()
    {
        await using var lab = new PostgresLab();
        var options = await lab.CreatePrimaryAsync("pg01", "wal_level = logical");
        var server = lab.Open(options);
        await server.Process.StartAsync(Token);
        await PostgresLab.QueryAsync(options, "SELECT pg_create_logical_replication_slot('forgotten', 'pgoutput')::text");
        Assert.Equal(CheckStatus.Passed, (await CheckAsync()).Status);
        await server.Process.StopAsync(ShutdownMode.Fast, Token);

        // This ID is two million before the wraparound, and begins the segment 07FE of pg_xact.
        var segment = Path.Combine(options.DataDirectory, "pg_xact", "07FE");
        await File.WriteAllBytesAsync(segment, new byte[256 << 10], Token);
        PostgresLab.Account?.Own(segment);
        var reset = new ProgramCommand(
            Path.Combine(PostgresBinaries.Find(null), "pg_resetwal"), ["-x", "0x7FE00000", options.DataDirectory]);
        await ProgramRunner.RunCheckedAsync(
            reset with { Account = PostgresLab.Account, WorkingDirectory = "/" }, Reason.PostgresUnavailable, TimeSpan.FromMinutes(1),
            TimeProvider.System, Token);
        await server.Process.StartAsync(Token);

        var refusal = await Assert.ThrowsAsync<PostgresException>(() => PostgresLab.QueryAsync(options, "CREATE TABLE t ()"));
        var check = await CheckAsync();

        Assert.Equal((PostgresErrorCodes.ProgramLimitExceeded, CheckStatus.Failed), (refusal.SqlState, check.Status));
        Assert.Contains("refuses new transaction IDs", check.Evidence, StringComparison.Ordinal);
        Assert.Contains("replication slot forgotten", check.Remedy, StringComparison.Ordinal);

        async Task<PreflightCheck> CheckAsync() =>
            Assert.Single(WraparoundCheck.Judge((await server.Inspection.TryServingAsync(TrialScope.None, [], Token)).Ages!));
    }

    [Fact]
    public async Task A_server_that_has_read_a_damaged_page_gets_a_warning()
    {
        await using var lab = new PostgresLab();
        var options = await lab.CreatePrimaryAsync("pg01");
        var server = lab.Open(options);
        await server.Process.StartAsync(Token);
        var hasChecksums = await PostgresLab.QueryAsync(options, "SHOW data_checksums") == "on";
        await PostgresLab.QueryAsync(options, "CREATE TABLE t AS SELECT generate_series(1, 1000)");
        var table = await PostgresLab.QueryAsync(options, "SELECT pg_relation_filepath('t')");
        var survey = await server.Inspection.TryServingAsync(TrialScope.None, [], Token);
        Assert.Equal(hasChecksums ? 0 : null, survey.ChecksumFailures?.Count);
        await server.Process.StopAsync(ShutdownMode.Fast, Token);
        if (!hasChecksums)
        {
            var enable = new ProgramCommand(
                Path.Combine(PostgresBinaries.Find(null), "pg_checksums"), ["--enable", "--no-sync", options.DataDirectory]);
            await ProgramRunner.RunCheckedAsync(
                enable with { Account = PostgresLab.Account, WorkingDirectory = "/" }, Reason.PostgresUnavailable, TimeSpan.FromMinutes(1),
                TimeProvider.System, Token);
        }

        using (var file = File.OpenHandle(Path.Combine(options.DataDirectory, table!), access: FileAccess.Write))
        {
            await RandomAccess.WriteAsync(file, "damaged"u8.ToArray(), 4096, Token);
        }

        await server.Process.StartAsync(Token);
        await Assert.ThrowsAsync<PostgresException>(() => PostgresLab.QueryAsync(options, "SELECT count(*)::text FROM t"));

        await Poll.UntilAsync("the statistics have the failure", async () => (await ChecksAsync()).Any());
        var check = Assert.Single(await ChecksAsync());
        Assert.Equal((CheckStatus.Warning, "postgres"), (check.Status, Assert.Single(check.Objects)));

        async Task<IEnumerable<PreflightCheck>> ChecksAsync() =>
            DamagedPagesCheck.Judge("pg01", true, (await server.Inspection.TryServingAsync(TrialScope.None, [], Token)).ChecksumFailures);
    }

    [Theory]
    [InlineData("BEGIN; LOCK TABLE pg_class", 12)]
    [InlineData("BEGIN; LOCK TABLE pg_proc", 6)]
    public async Task A_lock_that_delays_only_one_session_is_no_fault(string sql, int seconds)
    {
        await using var lab = new PostgresLab();
        var options = await lab.CreatePrimaryAsync("pg01");
        var server = lab.Open(options);
        await server.Process.StartAsync(Token);
        await PostgresLab.QueryAsync(options, "CREATE DATABASE shop");
        var migration = PostgresLab.QueryAsync(
            options with { Database = "shop" }, FormattableString.Invariant($"{sql}; SELECT pg_sleep({seconds})::text; COMMIT"));
        await Poll.UntilAsync("the lock is held", async () =>
            await PostgresLab.QueryAsync(options, "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'") == "1");

        var survey = await server.Inspection.TryServingAsync(TrialScope.All, [], Token);

        Assert.Empty(survey.Faults);
        await migration;
    }

    [Fact]
    public async Task Each_fault_has_the_kind_that_decides_its_remedy()
    {
        await using var lab = new PostgresLab();
        var options = await lab.CreatePrimaryAsync("pg01");
        var server = lab.Open(options);
        await server.Process.StartAsync(Token);
        foreach (var name in (string[])["library", "locale"])
        {
            await PostgresLab.QueryAsync(options, $"CREATE DATABASE {name}");
        }

        await PostgresLab.QueryAsync(options, """
            ALTER DATABASE library SET session_preload_libraries = missing;
            UPDATE pg_database SET datctype = 'xx_XX' WHERE datname = 'locale'
            """);

        var survey = await server.Inspection.TryServingAsync(TrialScope.All, [], Token);

        Assert.Equal(
            [("library", FaultKind.Library, true), ("locale", FaultKind.Locale, true)],
            survey.Faults.Select(f => (f.Subject, f.Kind, f.IsCertain)).Distinct().OrderBy(f => f.Subject, StringComparer.Ordinal));
    }

    [Fact]
    public async Task A_quoted_keyword_in_an_access_rule_is_an_ordinary_name()
    {
        await using var lab = new PostgresLab();
        var options = await lab.CreatePrimaryAsync("pg01");
        var file = Path.Combine(options.DataDirectory, "pg_hba.conf");
        const string Rules = """
            # A comment
            host "all" app all reject
            host all "all","+app" all reject
            host "all",all "other" all reject

            """;
        await File.WriteAllTextAsync(file, Rules + await File.ReadAllTextAsync(file, Token), Token);
        var server = lab.Open(options);
        await server.Process.StartAsync(Token);
        await PostgresLab.QueryAsync(options, "CREATE ROLE app LOGIN; CREATE ROLE other LOGIN");

        var rule = new LoginRule((await server.Inspection.TryServingAsync(TrialScope.None, [], Token)).Access);

        await LogInAsync("app");
        Assert.Null(rule.Judge(LoginOf("app")));
        await Assert.ThrowsAnyAsync<NpgsqlException>(() => LogInAsync("other"));
        Assert.NotNull(rule.Judge(LoginOf("other")));

        async Task LogInAsync(string role)
        {
            await using var connection = new NpgsqlConnection(
                FormattableString.Invariant($"Host=127.0.0.1;Port={options.Port};Username={role};Database=postgres;Pooling=false"));
            await connection.OpenAsync(Token);
        }

        static KnownLogin LoginOf(string role) => new(new("127.0.0.1", "postgres", role, false), IsOfPrimary: true, IsFresh: true);
    }

    [Fact]
    public async Task A_trial_that_the_agent_role_may_not_run_is_inconclusive()
    {
        await using var lab = new PostgresLab();
        var options = await lab.CreatePrimaryAsync("pg01");
        await lab.Open(options).Process.StartAsync(Token);
        await PostgresLab.QueryAsync(options, "CREATE DATABASE shop");
        await PostgresLab.QueryAsync(options, "CREATE ROLE agent LOGIN; REVOKE ALL ON DATABASE shop FROM PUBLIC; CREATE EXTENSION hstore");

        var survey = await lab.Open(options with { User = "agent" }).Inspection.TryServingAsync(TrialScope.All, [], Token);

        Assert.Equal([("shop", false)], survey.Faults.Select(fault => (fault.Subject, fault.IsCertain)));
        Assert.NotNull(survey.Access.Doubt);
    }
}
