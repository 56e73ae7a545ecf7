using PgCluster.Adapters.Postgres;
using PgCluster.Adapters.Process;
using PgCluster.Tests.Integration.Backups;
using PgCluster.Tests.Integration.Backups.UpgradedBackups;
using PgCluster.Tests.Integration.Fixtures;
using PgCluster.Tests.Integration.Labs;

namespace PgCluster.Tests.Integration.MajorUpgrade;

/// <summary>Upgrades that succeed, with the real programs of both versions.</summary>
[Trait("Run", "all")]
public sealed class UpgradeTests
{
    private const string Objects = """
        CREATE EXTENSION pgcrypto; CREATE EXTENSION amcheck;
        CREATE TABLE orders (id serial PRIMARY KEY, note text);
        INSERT INTO orders (note) SELECT md5(g::text) FROM generate_series(1, 20000) g;
        CREATE UNLOGGED TABLE cache AS SELECT 7 AS value;
        CREATE TABLE parts (id int) PARTITION BY LIST (id); CREATE TABLE part PARTITION OF parts DEFAULT; INSERT INTO parts VALUES (1);
        SELECT lo_from_bytea(4711, 'large')
        """;

    private static CancellationToken Token => ClusterLab.Token;

    [Theory]
    [InlineData(15, 18, true)]
    [InlineData(17, 18, false, Traits = ["Run", "soak"])]
    public async Task Sixteen_writers_see_no_error_and_no_standby_is_copied(int from, int to, bool hasChecksums)
    {
        await using var lab = await MajorLab.StartAsync(from, to);
        if (hasChecksums)
        {
            await lab.FailOverAsync();
        }
        else
        {
            // -d disables the checksums.
            await lab.WhileStoppedAsync(node => lab.RunAsync(from, "pg_checksums", "-d", lab.DataOf(node)));
        }

        await lab.WriteAsync(Objects);
        await lab.UntilHealthyAsync();
        var (files, backups) = (await lab.FilesOfAsync("orders"), await lab.LabelsAsync());

        OperationReport report = null!;
        await lab.UnderWritersAsync(async () => report = await lab.UpgradeAsync(lab.Request with { SkipRehearsal = false }));

        Assert.Contains(new ExtensionUpdate("app", "pgcrypto", Version: "1.3", NewVersion: "1.4"), report.Upgrade!.Extensions);
        Assert.Equal(hasChecksums ? "on" : "off", await lab.WriteAsync("SHOW data_checksums"));
        Assert.Equal("7", await lab.WriteAsync("TABLE cache"));
        Assert.Equal("1", await lab.WriteAsync("SELECT count(*) FROM pg_stats WHERE tablename = 'parts'"));
        Assert.Single((await lab.LabelsAsync()).Except(backups));
        await lab.UntilHealthyAsync();

        // One standby keeps the old version for a rollback, until the upgrade is completed.
        var kept = report.Upgrade.RollbackNode!;
        Assert.Equal(from, PostgresBinaries.ReadMajor(lab.DataOf(kept)));
        Assert.Contains("2 of 3", (await lab.Cluster.CheckAsync(Token)).Single(c => c.Name == "UpgradeCompleted").Evidence);

        await lab.UnderWritersAsync(async () =>
        {
            await BackupLab.SucceedAsync(await lab.Cluster.PrepareAsync(new FailoverRequest(), Token));
            await lab.CompleteUpgradeAsync();
        });

        Assert.Equal(files, await lab.FilesOfAsync("orders"));
        await VerifyDataAsync(lab);
        await lab.ArchiveSegmentAsync();
        await RewindPrimaryAsync(lab);
    }

    [Fact]
    [Trait("Run", "soak")]
    public async Task A_tablespace_a_linked_pg_wal_a_separate_configuration_and_a_cascade_are_kept()
    {
        // Gets a data directory. Adds a file of the user, and moves pg_wal, the tablespace and the configuration out of it.
        const string Script = """
            cd "$1"/.. && mkdir etc data/keys && echo secret > data/keys/key
            mv data/pg_wal wal && ln -s "$PWD/wal" data/pg_wal
            space=$(echo data/pg_tblspc/*) && mv $space space && ln -s "$PWD/space" $space
            mv data/postgresql.conf data/pgcluster.conf data/pg_hba.conf data/pg_ident.conf etc
            sed -i "1i data_directory = '$1'\nhba_file = '$PWD/etc/pg_hba.conf'\nident_file = '$PWD/etc/pg_ident.conf'" etc/postgresql.conf
            echo "postgres \"-D\" \"$1\" \"-c\" \"config_file=$PWD/etc/postgresql.conf\"" > data/postmaster.opts
            """;
        await using var lab = await MajorLab.StartAsync(15, 17);
        await lab.SqlAsync("pg01", "SET allow_in_place_tablespaces = on", "CREATE TABLESPACE space LOCATION ''");
        await lab.WhileStoppedAsync(node => lab.RunAsServerAsync("sh", "-ec", Script, "sh", lab.DataOf(node)));
        await lab.WriteAsync($"SET default_tablespace = space; {Objects}");
        var standbys = lab.Names.Except([await lab.PrimaryAsync()]).ToArray();
        await BackupLab.SucceedAsync(
            await lab.Cluster.PrepareAsync(new SetNodeRequest { Name = standbys[1], ReplicateFrom = [standbys[0]] }, Token));
        await lab.UntilSqlAsync(standbys[0], "EXISTS (TABLE pg_stat_replication)");
        await lab.BackUpAsync();
        await lab.UntilHealthyAsync();
        var files = await lab.FilesOfAsync("orders");

        await lab.UnderWritersAsync(() => lab.UpgradeAsync(lab.Request with { SkipRehearsal = false, WithData = true }));
        await lab.CompleteUpgradeAsync();

        Assert.Equal(files, await lab.FilesOfAsync("orders"));
        await VerifyDataAsync(lab);
        await lab.UntilAllAsync("SELECT current_setting('config_file') LIKE '%/etc/%' AND pg_read_file('keys/key') = E'secret\\n'", "True");
        Assert.All(lab.Names.Select(node => Path.GetDirectoryName(lab.DataOf(node))), home =>
        {
            Assert.Equal($"{home}/wal", new FileInfo($"{home}/data/pg_wal").LinkTarget);
            Assert.StartsWith($"{home}/space/PG_17_", Assert.Single(Directory.GetDirectories($"{home}/space")));
        });
    }

    [Fact]
    [Trait("Run", "soak")]
    public async Task A_node_that_was_down_never_leads_with_the_old_version_and_rejoins()
    {
        await using var lab = await MajorLab.StartAsync();
        await BackupLab.SucceedAsync(await lab.Cluster.PrepareAsync(new NodeSuspensionRequest { Node = "pg03", Why = "down" }, Token));
        await lab.PowerOffAsync("pg03");
        Assert.Null((await lab.UpgradeAsync()).Upgrade!.RollbackNode);
        await lab.WriteAsync(Objects);
        await lab.Cluster.ResumeNodeAsync("pg03", "it@here", Token);

        await lab.PowerOffAsync("pg01", "pg02");
        await lab.PowerOnAsync("pg03");
        await lab.UntilNoLeaderAsync();
        await Poll.UntilAsync("pg03 knows that its data is replaced", async () =>
            (await lab.Cluster.GetNodesAsync(Token))[2].Evidence.Contains("changed to PostgreSQL 18", StringComparison.Ordinal));
        var forced = await lab.Cluster.PrepareAsync(new FailoverRequest { Target = "pg03", Force = true, AllowDataLoss = true }, Token);
        Assert.NotNull(forced.Plan.Refusal);
        Assert.Empty(DataDirectoryProcesses.FindAll(lab.DataOf("pg03")));

        await lab.PowerOnAsync("pg01", "pg02");
        await lab.CompleteUpgradeAsync();
        await VerifyDataAsync(lab);
    }

    [Theory]
    [Trait("Run", "soak")]
    [InlineData(15)]
    [InlineData(17)]
    public async Task A_subscriber_misses_no_row(int from)
    {
        await using var lab = await MajorLab.StartAsync(from, nodes: 2);
        await using var subscriber = await BackupLab.StartAsync([], nodes: 1);
        await lab.ApplySettingsAsync(new() { ["wal_level"] = "logical" });
        await lab.WriteAsync("CREATE TABLE events (id serial PRIMARY KEY); GRANT ALL ON events, events_id_seq TO app");
        await lab.WriteAsync("CREATE PUBLICATION events FOR TABLE events");
        await subscriber.WriteAsync("CREATE TABLE events (id int PRIMARY KEY)");
        await subscriber.WriteAsync(
            $"CREATE SUBSCRIPTION events CONNECTION 'host=127.0.0.1 port={lab.PortOf("pg01")} dbname=app user=postgres "
            + $"passfile={lab.Info.PasswordFile}' PUBLICATION events");
        await subscriber.UntilAllAsync("SELECT srsubstate::text FROM pg_subscription_rel", "r");

        // The subscriber receives this row, but cannot apply it.
        await using (var blocker = await subscriber.OpenAsync(subscriber.PortOf("pg01")))
        {
            var plan = await lab.PlanAsync(lab.Request);
            await Adapters.Postgres.PostgresConnection.ScalarAsync(blocker, "BEGIN; LOCK events", Token);
            await lab.WriteAsync("INSERT INTO events DEFAULT VALUES");
            var report = await plan.RunAsync(null, Token);
            Assert.Equal(OperationOutcome.RolledBack, report.Outcome);
            Assert.Contains("events", report.Steps.Single(step => step.Name == "stop").Detail, StringComparison.Ordinal);
        }

        await lab.WaitUntilLedAndSoundAsync();
        await subscriber.UntilAllAsync("SELECT count(*) FROM events", "1");

        // The second attempt succeeds, while a client keeps inserting.
        var upgrade = lab.UpgradeAsync();
        var rows = 1;
        await using var source = Npgsql.NpgsqlDataSource.Create(lab.ConnectionString("app") + ";Pooling=true;Command Timeout=0");
        for (; !upgrade.IsCompleted; rows++)
        {
            await using var insert = source.CreateCommand("INSERT INTO events DEFAULT VALUES");
            await Task.WhenAll(insert.ExecuteNonQueryAsync(Token), Task.Delay(TimeSpan.FromMilliseconds(20), Token));
        }

        await upgrade;
        await subscriber.UntilAllAsync("SELECT count(*) FROM events", $"{rows}");
    }

    /// <summary>From version 17 on, ANALYZE runs the functions of an index with a restricted search_path.</summary>
    [Fact]
    [Trait("Run", "soak")]
    public async Task A_table_that_the_new_version_cannot_analyze_is_reported()
    {
        await using var lab = new UpgradedBackupLab(nodes: 1);
        await lab.InitializeAsync();
        await lab.BackUpAsync();
        await lab.WriteAsync("""
            CREATE FUNCTION twice(int) RETURNS int IMMUTABLE RETURN $1 * 2;
            CREATE FUNCTION key_of(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN twice($1); END';
            CREATE TABLE orders AS SELECT 1 AS id; CREATE INDEX ON orders (key_of(id))
            """);

        var upgrade = await lab.UpgradeAsync();

        Assert.EndsWith("orders in app (function twice(integer) does not exist)", Assert.Single(upgrade.UnanalyzedTables));
    }

    private static async Task VerifyDataAsync(MajorLab lab)
    {
        await lab.UntilAllAsync("SELECT count(*) || encode(lo_get(4711), 'escape') FROM orders", "20000large");
        foreach (var node in lab.Names)
        {
            await lab.RunAsync(lab.New, "pg_amcheck", $"--port={lab.PortOf(node)}", "--heapallindexed", "app");
        }
    }

    private static async Task RewindPrimaryAsync(MajorLab lab)
    {
        var primary = await lab.PrimaryAsync();
        var senders = ProcessTree.ChildrenTitled(lab.Postmaster(primary).Pid, "walsender");
        Assert.All(senders, sender => Assert.True(sender.Signal(UnixSignal.Stop)));
        await lab.WriteAsync("SET synchronous_commit = local; CREATE TABLE diverged ()");
        await lab.StartAgentOfAsync(await lab.LosePrimaryAsync());
        await lab.UntilAllAsync("SELECT to_regclass('diverged') IS NULL", "True");
        await Poll.UntilAsync("the rewind is in the history", async () =>
            (await lab.Cluster.GetHistoryAsync(Token)).Any(report => report.Node == primary && report.Steps is [{ Name: "rewind" }]));
        await lab.UntilHealthyAsync();
    }
}
