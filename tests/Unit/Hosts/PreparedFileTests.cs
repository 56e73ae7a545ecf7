using PgCluster.Engine.Configuration;
using PgCluster.Hosts;

namespace PgCluster.Tests.Unit.Hosts;

public sealed class PreparedFileTests : IDisposable
{
    private const string Smallest = """
        [cluster]
        name = "shop"

        [postgres]
        allow_from = ["10.0.0.0/24"]

        [[nodes]]
        name = "pg1"
        host = "10.0.0.1"

        [[nodes]]
        name = "pg2"
        host = "10.0.0.2"

        [[nodes]]
        name = "pg3"
        host = "10.0.0.3"

        """;

    // A line that is added after one of these belongs to [postgres], or to the table of pg1.
    private const string Postgres = "[postgres]";
    private const string FirstNode = "host = \"10.0.0.1\"";

    private readonly DirectoryInfo _desk = Directory.CreateTempSubdirectory("pgcluster-prepared-");

    private string FilePath => Path.Combine(_desk.FullName, "shop.toml");

    public void Dispose() => _desk.Delete(recursive: true);

    [Fact]
    public void The_smallest_file_gives_the_cluster_of_the_one_line_command()
    {
        var folder = OpenFolder();
        PlannedNode[] nodes =
            [.. Enumerable.Range(1, 3).Select(n => new PlannedNode($"pg{n}", $"10.0.0.{n}", 5432, "/var/lib/postgresql/shop", null))];
        var blueprint = new ClusterBlueprint("shop", "shop", 15, ["10.0.0.0/24"], nodes, IsAdopted: false);

        var completed = Write(Smallest).Complete(folder, postgresVersion: 15);

        Assert.Equal(new ConfigDocument(blueprint.ToToml(), folder.ConfigFile).Config, completed.Config);
        Assert.Empty(new PreparedSetup(Write(Smallest), folder).Checks);
    }

    [Fact]
    public void Inline_tables_and_dotted_keys_are_completed_like_headers()
    {
        const string Generated = """
            cluster.name = "shop"
            postgres = { allow_from = ["10.0.0.0/24"] }
            nodes = [{ name = "pg1", host = "10.0.0.1" }, { name = "pg2", host = "10.0.0.2" }, { name = "pg3", host = "10.0.0.3" }]
            """;

        Assert.Equal(Write(Smallest).Complete(OpenFolder(), 15).Text, Write(Generated).Complete(OpenFolder(), 15).Text);
    }

    [Fact]
    public void The_declared_layout_reaches_the_hosts()
    {
        var text = Add(FirstNode, "port = 5433\nwal_directory = \"/srv/wal/shop\"\nstatus = \"10.0.0.1:8008\"") + """
            [[poolers]]
            node = "pg1"
            port = 6543

            [etcd]
            endpoints = ["https://10.0.0.1:12379", "https://10.0.0.2:12379", "https://10.0.0.3:12379"]
            peer_port = 12380
            """;

        var host = new HostRoles(Write(text).Complete(OpenFolder(), 15).Config, "pg1");

        Assert.Equal([5433, 8432, 8433, 8008, 6543, 12379, 12380], host.Ports.Select(one => one.Port));
        Assert.Contains("ETCD_LISTEN_PEER_URLS=https://10.0.0.1:12380\n", EtcdSettings.Create(host), StringComparison.Ordinal);
        Assert.Contains(
            "RequiresMountsFor=\"/var/lib/postgresql/shop\" \"/srv/wal/shop\"", HostTexts.AgentUnit(host), StringComparison.Ordinal);
        Assert.Equal(3, host.Config.Poolers.Count);
    }

    [Theory]
    [InlineData("name = \"shop\"", "", "shop.toml:1:1: cluster.name is missing")]
    [InlineData(FirstNode, "", "nodes.host is missing")]
    [InlineData("[[nodes]]", "[[node]]", "did you mean [[nodes]]?")]
    [InlineData(Postgres, "[[postgres]]", "shop.toml:4:")]
    [InlineData(Postgres, Postgres + "\nlocal = \"de_DE.UTF-8\"", "shop.toml:5:1: unknown")]
    [InlineData(Postgres, Postgres + "\nencoding = \"SJIS\"", "a server encoding of PostgreSQL")]
    [InlineData(Postgres, Postgres + "\npackages = [\"pgbouncer-\"]", "package names")]
    [InlineData(Postgres, Postgres + "\npackages = [\"-oAPT::x\"]", "package names")]
    [InlineData(FirstNode, FirstNode + "\nwal_directory = \"/var/lib/postgresql/shop/wal\"", "overlaps")]
    [InlineData(FirstNode, FirstNode + "\nstatus = \"10.0.0.1:6432\"", "use a different port")]
    [InlineData("[[nodes]]\nname = \"pg3\"\nhost = \"10.0.0.3\"", "", "etcd needs three hosts")]
    public void An_invalid_file_is_refused_with_its_cause(string text, string replacement, string expected)
    {
        var mistaken = Smallest.Replace(text, replacement, StringComparison.Ordinal);

        var error = Assert.Throws<PgClusterException>(() => new PreparedSetup(Write(mistaken), OpenFolder()));

        Assert.Contains(expected, error.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(Postgres, "user = \"dba\"", "chooses postgres.user itself")]
    [InlineData(FirstNode, "port = 6432", "nodes.port and poolers.port of pg1 both use the port 6432")]
    [InlineData(FirstNode, "data_directory = \"/srv/../etc\"", "not an absolute path")]
    [InlineData(FirstNode, "status = \"10.0.0.1:80\"", "which only root may use")]
    [InlineData(FirstNode, "status = \"10.0.0.2:8008\"", "its nodes.status is at 10.0.0.2")]
    [InlineData(FirstNode, "data_directory = \"\"", "not an absolute path")]
    [InlineData(FirstNode, "agent = \"10.0.0.9:8432\"", "its agent or pooler is at 10.0.0.9")]
    [InlineData("name = \"shop\"", "[etcd]\nendpoints = [\"https://10.0.0.9:2379\"]", "etcd.endpoints are not three or five")]
    public void A_cluster_that_cannot_be_created_fails_a_check(string after, string line, string expected)
    {
        var checks = new PreparedSetup(Write(Add(after, line)), OpenFolder()).Checks;

        Assert.Contains(expected, Assert.Single(checks).Evidence, StringComparison.Ordinal);
    }

    [Fact]
    public void A_relative_data_directory_is_refused()
    {
        var error = Assert.Throws<PgClusterException>(() => Write(Add(FirstNode, "data_directory = \"data\"")).Complete(OpenFolder(), 15));

        Assert.Contains("shop.toml:10:1: nodes.data_directory must be an absolute path", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_removed_option_returns_to_its_default_and_an_option_of_a_command_stays()
    {
        var folder = Create(Add(Postgres, "packages = [\"postgresql-15-ip4r\"]") + "[synchronous]\nmode = \"protection\"\n");
        folder.Document = folder.Document.Set("tls", "operators", "[\"operator\", \"ann\"]");
        folder.Save();

        var updated = Write(Smallest).ApplyTo(OpenFolder()).Config;

        Assert.Empty(updated.Postgres.Packages);
        Assert.Equal(SynchronousMode.Availability, updated.Synchronous.Mode);
        Assert.Equal(["operator", "ann"], updated.Tls.Operators);
    }

    [Fact]
    public void An_unchanged_file_leaves_the_directory_and_the_endpoints_that_a_command_has_changed()
    {
        const string First = "[\"https://10.0.0.1:12379\", \"https://10.0.0.2:12379\", \"https://10.0.0.3:12379\"]";
        var text = $"{Smallest}[etcd]\nendpoints = {First}\n";
        var folder = Create(text);
        folder.Document = folder.Document.Set("etcd", "endpoints", "[\"https://10.0.0.1:12379\"]");
        folder.Save();

        Assert.Equal(folder.Document.Text, Write(text).ApplyTo(OpenFolder()).Text);
    }

    [Theory]
    [InlineData(Postgres, "locale = \"de_DE.UTF-8\"", "apply only when a cluster is created")]
    [InlineData(FirstNode, "port = 5433", "nodes.port of the running host pg1 cannot be changed")]
    [InlineData(FirstNode, "data_directory = \"/srv/data\"", "nodes.data_directory of the running host pg1 cannot be changed")]
    [InlineData("name = \"shop\"", "[etcd]\npeer_port = 12380", "etcd.peer_port of the running host")]
    [InlineData("name = \"shop\"", "[[nodes]]\nname = \"pg4\"\nhost = \"10.0.0.4\"", "the cluster has no host pg4")]
    public void A_change_that_cannot_be_applied_fails_a_check(string after, string line, string expected)
    {
        var before = Create(Smallest).Config;

        var changed = Write(Add(after, line)).ApplyTo(OpenFolder()).Config;

        Assert.Contains(PreparedChecks.OfChange(before, changed), check => check.Evidence.Contains(expected, StringComparison.Ordinal));
    }

    [Fact]
    public void A_file_beside_the_prepared_one_is_copied_and_a_missing_one_is_named()
    {
        var text = Smallest + "[[notifications]]\nname = \"chat\"\ntype = \"webhook\"\nurl_file = \"chat.url\"\n";
        var error = Assert.Throws<PgClusterException>(() => Create(text));
        Assert.Contains("notifications.url_file names", error.Message, StringComparison.Ordinal);
        File.WriteAllText(Path.Combine(_desk.FullName, "chat.url"), "https://chat.example.com/hook");

        var folder = Create(text);

        Assert.Equal("https://chat.example.com/hook", File.ReadAllText(folder.In("chat.url")));
    }

    [Fact]
    public void A_restore_takes_the_passphrase_beside_the_file()
    {
        var file = Write(Smallest + "[backup]\nrepository = \"/mnt/backup\"\n");
        Assert.Throws<PgClusterException>(() => new PreparedSetup(file, OpenFolder()).DraftFiles(isRestore: true));
        File.WriteAllText(Path.Combine(_desk.FullName, "backup.passphrase"), "secret");
        var folder = OpenFolder();

        new PreparedSetup(file, folder).DraftFiles(isRestore: true);

        Assert.Equal("secret", folder.Read(folder.In("backup.passphrase")));
    }

    [Theory]
    [InlineData("packages = [\"hunspell\"]", false, "")]
    [InlineData("packages = [\"hunspell\"]", true, "SameCluster")]
    [InlineData("encoding = \"LATIN1\"", false, "FixedOption")]
    public void A_repeated_setup_takes_a_correction_until_the_cluster_is_in_use(string line, bool isInUse, string failedCheck)
    {
        Create(Smallest);
        var folder = OpenFolder();
        var setup = new PreparedSetup(Write(Add(Postgres, line)), folder);

        var checks = setup.Continue(setup.File.Complete(folder, 15).Config, isInUse);

        Assert.Equal(failedCheck, string.Concat(checks.Select(check => check.Name).Distinct()));
    }

    [Theory]
    [InlineData("directory=volume|/srv/data|/srv/data/shop", "", "")]
    [InlineData("directory=volume|/|/srv/data/shop", "", "")]
    [InlineData("directory=volume|/|/srv/data/shop", "directory=volume|/srv/data|/srv/data/shop", "VolumeMounted")]
    [InlineData("directory=unmounted|/srv/data|/srv/data/shop", "", "VolumeMounted")]
    [InlineData("directory=orphan|/srv/data|/srv/data/shop", "", "HostDirectories")]
    [InlineData("directory=closed|/srv/data|/srv/data/shop", "", "HostDirectories")]
    [InlineData("directory=owner|mysql|/srv/data/shop", "", "HostDirectories")]
    [InlineData("missing_file=/etc/ssl/s3.pem", "", "Files")]
    public void The_survey_of_a_host_shows_what_is_wrong_there(string facts, string factsOfOtherNode, string expected)
    {
        var config = Write(Add(FirstNode, "data_directory = \"/srv/data/shop\"")).Complete(OpenFolder(), 15).Config;
        var own = Survey("locale_charset=UTF-8\n" + facts);

        var checks = PreparedChecks.OnHost(new(config, "pg1"), own, [own, Survey(factsOfOtherNode)], version: 15);

        Assert.Equal(expected, string.Concat(checks.Select(check => check?.Name)));
    }

    [Theory]
    [InlineData("locale = \"de_DE.utf8\"", "")]
    [InlineData("locale = \"de_DE\"\nencoding = \"latin-1\"", "")]
    [InlineData("locale = \"de_DE\"", "set postgres.encoding to LATIN1, or choose another locale")]
    [InlineData("locale = \"de_XX.UTF-8\"", "correct postgres.locale; it has a form such as en_US.UTF-8")]
    [InlineData("locale = \"de_DE.UTF-8\"\npackages = [\"postgresql-17-ip4r\"]", "")]
    [InlineData(
        "locale = \"de_DE.UTF-8\"\npackages = [\"postgresql-15-vector\"]", "correct the name, or add a package repository to every node")]
    public void The_locale_and_the_packages_must_be_on_offer(string options, string remedy)
    {
        var config = Write(Add(Postgres, options)).Complete(OpenFolder(), 15).Config;
        var own = Survey("offered_locale=de_DE.UTF-8 UTF-8\noffered_locale=de_DE ISO-8859-1\noffer=postgresql-15-ip4r 2.4");

        var checks = PreparedChecks.OnHost(new(config, "pg1"), own, [own], version: 15);

        Assert.Equal(remedy, string.Concat(checks.Select(check => check?.Remedy)));
    }

    [Fact]
    public void With_an_external_etcd_no_host_runs_a_member()
    {
        const string External = "[ownership]\netcd = 'external'\n[etcd]\nendpoints = ['http://10.0.0.1:2379', 'http://10.0.0.2:2379']\n";

        var config = Write(Smallest + External).Complete(OpenFolder(), 15).Config;

        Assert.DoesNotContain(HostRoles.All(config), host => host.RunsEtcd);
        Assert.Empty(config.Etcd.CertFile);
        Assert.Empty(new PreparedSetup(Write(Smallest + External), OpenFolder()).Checks);
    }

    [Fact]
    public void An_external_etcd_needs_its_members()
    {
        var error = Assert.Throws<PgClusterException>(() => Write(Smallest + "[ownership]\netcd = 'external'").Complete(OpenFolder(), 15));

        Assert.Contains("etcd.endpoints must list", error.Message);
    }

    private static string Add(string after, string lines) => Smallest.Replace(after, $"{after}\n{lines}", StringComparison.Ordinal);

    private static HostSurvey Survey(string facts) =>
        new(SshTarget.Parse("pg1=10.0.0.1"), "own_address=10.0.0.1\n" + facts, DateTimeOffset.UnixEpoch);

    private ClusterFolder OpenFolder() => new(Path.Combine(_desk.FullName, "shop"), TimeProvider.System);

    private PreparedFile Write(string text)
    {
        File.WriteAllText(FilePath, text);
        return PreparedFile.Read(FilePath);
    }

    /// <summary>The cluster directory as the setup leaves it, without its certificates.</summary>
    private ClusterFolder Create(string text)
    {
        var folder = OpenFolder();
        var file = Write(text);
        folder.Document = file.Complete(folder, postgresVersion: 15);
        file.DraftFiles(folder, folder.Config);
        folder.Save();
        return folder;
    }
}
