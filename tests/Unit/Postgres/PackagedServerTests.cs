using PgCluster.Adapters.Postgres;
using PgCluster.Engine.Configuration;

namespace PgCluster.Tests.Unit.Postgres;

public sealed class PackagedServerTests : IDisposable
{
    private readonly string _root = Directory.CreateTempSubdirectory("packaged-").FullName;

    [Theory]
    [InlineData(13, "", "-c stats_temp_directory=pg_stat_tmp")]
    [InlineData(
        14, "/etc/postgresql/14/main/postgresql.conf",
        "-c config_file=/etc/postgresql/14/main/postgresql.conf -c stats_temp_directory=pg_stat_tmp")]
    [InlineData(15, "", "")]
    [InlineData(18, "/c", "-c config_file=/c")]
    [InlineData(null, "", "")]
    public void The_statistics_temp_directory_is_overridden_up_to_version_14(int? major, string configFile, string arguments) =>
        Assert.Equal(arguments, string.Join(' ', PackagedServer.Arguments(major, configFile)));

    [Fact]
    public void The_Debian_locations_of_the_configuration_and_log_are_used()
    {
        var data = Make("var/lib/postgresql/15/main");
        var config = Path.Combine(Make("etc/postgresql/15/main"), "postgresql.conf");
        File.WriteAllText(config, "");
        Assert.Equal((config, data + ".log"), (ConfigOf(data), LogOf(data + "/")));

        Assert.Equal(Path.Combine(Make("var/log/postgresql"), "postgresql-15-main.log"), LogOf(data));

        // A cluster created by initdb has its configuration in the data directory.
        File.WriteAllText(Path.Combine(data, "postgresql.conf"), "");
        Assert.Equal("", ConfigOf(data));
    }

    [Fact]
    public void A_Debian_cluster_is_found_by_its_data_directory_and_not_by_its_name()
    {
        var (data, namesake) = (Make("srv/it's"), Make("var/lib/postgresql/15/main"));
        Write("etc/postgresql/15/another/postgresql.conf", $"#data_directory = '{data}'\ndata_directory = '/elsewhere'");
        var config = Write("etc/postgresql/15/main/postgresql.conf", $"data_directory = '{_root}/srv/it''s/'\t# on another disk");
        var logs = Make("var/log/postgresql");

        Assert.Equal((config, logs + "/postgresql-15-main.log"), (ConfigOf(data), LogOf(data)));
        Assert.Equal(("", logs + "/postgresql-shop-pg01.log"), (ConfigOf(namesake), LogOf(namesake)));
        Assert.Equal(_root + "/var/tmp/demo/data.log", LogOf(Make("var/tmp/demo/data")));

        var cluster = DebianCluster.Find(data, _root)!;
        Assert.Equal(("postgresql@15-main.service", "auto"), (cluster.Unit, cluster.StartMode));
        Write("etc/postgresql/15/main/start.conf", "# auto: start it\n\n manual # for now\n");
        Assert.Equal("manual", cluster.StartMode);
    }

    [Theory]
    [InlineData("-D|DATA|-c|config_file=ROOT/opt/postgresql.conf", true)]
    [InlineData("--config-file=ROOT/opt/postgresql.conf", true)]
    [InlineData("-DROOT/opt", true)]
    [InlineData("-D|DATA", false)]
    [InlineData("-D|DATA|-c|config_file=ROOT/removed.conf", false)]
    [InlineData("-D|DATA|-c|config_file=DATA/pgcluster.fallback.conf", false)]
    [InlineData("-D|ROOT/original|-c|config_file=ROOT/opt/postgresql.conf", false)]
    public void The_file_of_the_last_start_is_used_and_outlives_postmaster_opts(string arguments, bool isUsed)
    {
        var data = Make("data");
        var elsewhere = Write("opt/postgresql.conf", "");
        var expected = isUsed ? elsewhere : "";
        Array.ForEach(
            ["data/postgresql.conf", "data/PG_VERSION", "data/pgcluster.fallback.conf", "original/PG_VERSION"], f => Write(f, "15"));
        var words = arguments.Replace("DATA", data, StringComparison.Ordinal).Replace("ROOT", _root, StringComparison.Ordinal).Split('|');
        var options = Write("data/postmaster.opts", $"/usr/bin/postgres {string.Join(' ', words.Select(word => $"\"{word}\""))}\n");
        Assert.Equal(expected, ConfigOf(data));

        new ConfigFileLocator(data, _root).Remember(null);
        File.Delete(options);
        Assert.Equal(expected, ConfigOf(data));

        Directory.Move(data, data + "-copy");
        Assert.Equal("", ConfigOf(data + "-copy"));
    }

    public void Dispose() => Directory.Delete(_root, recursive: true);

    private string ConfigOf(string data) => new ConfigFileLocator(data, _root).Find();

    private string LogOf(string data) => ServerLogFile.Of(
        "shop", new NodeConfig { Name = "pg01", Host = "h", Agent = new("h", 1), Http = new("h", 2), DataDirectory = data }, _root);

    private string Write(string path, string text)
    {
        var file = Path.Combine(Make(Path.GetDirectoryName(path)!), Path.GetFileName(path));
        File.WriteAllText(file, text);
        return file;
    }

    private string Make(string path) => Directory.CreateDirectory(Path.Combine(_root, path)).FullName;
}
