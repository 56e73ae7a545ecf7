using System.Reflection;
using PgCluster.Engine.Configuration;

namespace PgCluster.Tests.Unit.Configuration;

/// <summary>Every declared option is read from the file and, where it has them, from its variable and its flag.</summary>
public sealed class EveryOptionIsReadTests
{
    const string NodeWithPooler =
        "[[nodes]]\nname = 'a'\nhost = '127.0.0.1'\nagent = '127.0.0.1:1'\nhttp = '127.0.0.1:2'\n"
        + "[[poolers]]\nname = 'a'\nhost = '127.0.0.1'\nnode = 'a'";

    /// <summary>A non-default TOML value for each option, and any other lines that the value requires.</summary>
    static readonly Dictionary<string, (string Value, string Also)> Samples = new()
    {
        ["cluster.name"] = ("\"other\"", ""),
        ["cluster.manager"] = ("\"pacemaker\"", ""),
        ["etcd.endpoints"] = ("[\"https://etcd1:2379\", \"https://[::1]:2379\"]", ""),
        ["etcd.namespace"] = ("\"/postgres\"", ""),
        ["etcd.user"] = ("\"agent\"", "password_file = \"/p\""),
        ["etcd.password_file"] = ("\"/secret\"", "user = \"agent\""),
        ["etcd.ca_file"] = ("\"/ca.pem\"", ""),
        ["etcd.cert_file"] = ("\"/cert.pem\"", "key_file = \"/k\""),
        ["etcd.key_file"] = ("\"/key.pem\"", "cert_file = \"/c\""),
        ["etcd.timeout"] = ("\"4s\"", ""),
        ["etcd.dial_timeout"] = ("\"4s\"", ""),
        ["etcd.keep_alive_time"] = ("\"31s\"", ""),
        ["etcd.keep_alive_timeout"] = ("\"6s\"", ""),
        ["etcd.primary_key"] = ("\"/primary\"", ""),
        ["tls.ca_file"] = ("\"/ca.pem\"", "cert_file = \"/c\"\nkey_file = \"/k\""),
        ["tls.cert_file"] = ("\"/cert.pem\"", "ca_file = \"/a\"\nkey_file = \"/k\""),
        ["tls.operators"] = ("[\"ann\", \"backup.example.org\"]", "ca_file = \"/a\"\ncert_file = \"/c\"\nkey_file = \"/k\""),
        ["tls.data_loss_operators"] = ("[\"ann\"]", "ca_file = \"/a\"\ncert_file = \"/c\"\nkey_file = \"/k\"\noperators = [\"ann\"]"),
        ["tls.key_file"] = ("\"/key.pem\"", "ca_file = \"/a\"\ncert_file = \"/c\""),
        ["ownership.etcd"] = ("\"external\"", ""),
        ["ownership.poolers"] = ("\"external\"", ""),
        ["certificate.cert_file"] = ("\"/cert.pem\"", "ca_file = \"/a\"\nkey_file = \"/k\""),
        ["certificate.key_file"] = ("\"/key.pem\"", "ca_file = \"/a\"\ncert_file = \"/c\""),
        ["certificate.ca_file"] = ("\"/ca.pem\"", "cert_file = \"/c\"\nkey_file = \"/k\""),
        ["certificate.names"] = ("[\"db.example.com\"]", ""),
        ["certificate.domain"] = ("\"example.com\"", ""),
        ["certificate.verify_address"] = ("false", ""),
        ["postgres.bin_directory"] = ("\"/usr/lib/postgresql/15/bin\"", ""),
        ["postgres.user"] = ("\"manager\"", ""),
        ["postgres.database"] = ("\"manager\"", ""),
        ["postgres.password_file"] = ("\"/secret\"", ""),
        ["postgres.ca_file"] = ("\"/ca.pem\"", ""),
        ["postgres.authentication"] = ("\"scram\"", ""),
        ["postgres.allow_from"] = ("[\"10.0.0.0/24\"]", ""),
        ["postgres.locale"] = ("\"de_DE.UTF-8\"", ""),
        ["postgres.encoding"] = ("\"LATIN1\"", ""),
        ["postgres.packages"] = ("[\"postgresql-17-cron\"]", ""),
        ["postgres.replication_user"] = ("\"replicator\"", ""),
        ["postgres.connect_timeout"] = ("\"1s\"", ""),
        ["agent.probe_interval"] = ("\"250ms\"", ""),
        ["agent.state_ttl"] = ("\"11s\"", ""),
        ["agent.handover_on_stop"] = ("true", ""),
        ["agent.handoff_directory"] = ("\"/run/pgcluster\"", ""),
        ["agent.drain_timeout"] = ("\"45s\"", ""),
        ["agent.pgcm_clients"] = ("[\"10.0.0.5\", \"fd00::/8\"]", ""),
        ["agent.key_retry_interval"] = ("\"2s\"", ""),
        ["virtual_address.ip"] = ("\"fd00::10\"", NodeWithPooler),
        ["virtual_address.follows"] = ("\"primary\"", "ip = \"10.0.0.10\"\n" + NodeWithPooler),
        ["virtual_address.callback"] = ("[\"/bin/true\", \"-x\"]", "ip = \"10.0.0.10\"\n" + NodeWithPooler),
        ["agent.callback"] = ("[\"/bin/true\", \"-x\"]", ""),
        ["proxy.poll_interval"] = ("\"2m\"", ""),
        ["proxy.get_timeout"] = ("\"6s\"", ""),
        ["proxy.retry_interval"] = ("\"6s\"", ""),
        ["proxy.pooler_timeout"] = ("\"6s\"", ""),
        ["leader.ttl"] = ("\"11s\"", ""),
        ["leader.failsafe"] = ("true", ""),
        ["leader.standby_lease"] = ("\"2s\"", ""),
        ["failover.pause_attempt"] = ("\"2s\"", ""),
        ["failover.blocker_timeout"] = ("\"2s\"", ""),
        ["leader.watchdog"] = ("\"required\"", ""),
        ["leader.watchdog_device"] = ("\"/dev/watchdog1\"", ""),
        ["rejoin.rewind"] = ("false", ""),
        ["rejoin.base_backup"] = ("false", ""),
        ["rejoin.keep_copy"] = ("true", ""),
        ["rejoin.slots"] = ("false", ""),
        ["rejoin.logical_slots"] = ("false", ""),
        ["rejoin.keep_wal_limit"] = ("\"2GiB\"", ""),
        ["rejoin.external_slots"] = ("[\"barman\", \"site_b\"]", ""),
        ["rejoin.slot_wal_limit"] = ("\"1GiB\"", ""),
        ["failover.mode"] = ("\"advice\"", ""),
        ["failover.primary_crash"] = ("\"restart\"", ""),
        ["failover.restart_timeout"] = ("\"31s\"", ""),
        ["failover.health_check_timeout"] = ("\"3s\"", ""),
        ["failover.lock_timeout"] = ("\"6s\"", ""),
        ["failover.lock_ttl"] = ("\"61s\"", ""),
        ["failover.pause_timeout"] = ("\"6s\"", ""),
        ["failover.pause_expiry"] = ("\"26s\"", ""),
        ["failover.resume_timeout"] = ("\"6s\"", ""),
        ["failover.migrate_timeout"] = ("\"16s\"", ""),
        ["failover.undo_timeout"] = ("\"31s\"", ""),
        ["failover.follow_timeout"] = ("\"31s\"", ""),
        ["failover.max_data_loss"] = ("\"1MiB\"", ""),
        ["failover.max_lag"] = ("\"17MiB\"", ""),
        ["failover.blocker_age"] = ("\"2s\"", ""),
        ["failover.max_archive_backlog"] = ("17", ""),
        ["health.interval"] = ("\"2s\"", ""),
        ["health.probe_timeout"] = ("\"2s\"", ""),
        ["health.failover_timeout"] = ("\"11s\"", ""),
        ["health.observer_timeout"] = ("\"61s\"", ""),
        ["health.quorum"] = ("\"half_or_more\"", ""),
        ["synchronous.mode"] = ("\"availability\"", ""),
        ["synchronous.standbys"] = ("2", ""),
        ["synchronous.method"] = ("\"first\"", ""),
        ["synchronous.max_lag"] = ("\"17MiB\"", ""),
        ["roles.voters"] = ("4", ""),
        ["roles.standbys"] = ("0", ""),
        ["roles.adjustment_interval"] = ("\"31s\"", ""),
        ["roles.hook"] = ("[\"/bin/true\", \"-x\", \"-x\"]", ""),
        ["roles.hook_timeout"] = ("\"11s\"", ""),
        ["pacemaker.resource"] = ("\"msPostgresql\"", ""),
        ["pacemaker.poll_interval"] = ("\"1100ms\"", ""),
        ["pacemaker.query_timeout"] = ("\"2100ms\"", ""),
        ["pacemaker.command_timeout"] = ("\"21s\"", ""),
        ["pacemaker.primary_xpath"] = ("\"//node\"", ""),
        ["pacemaker.synchronous_xpath"] = ("\"/cib//node\"", ""),
        ["pacemaker.clear_lock_file"] = ("false", ""),
        ["patroni.urls"] = ("[\"https://db1:8008\", \"https://db2:8008\"]", ""),
        ["patroni.user"] = ("\"operator\"", "password_file = \"/p\""),
        ["patroni.password_file"] = ("\"/secret\"", "user = \"operator\""),
        ["patroni.ca_file"] = ("\"/ca.pem\"", ""),
        ["patroni.cert_file"] = ("\"/cert.pem\"", "key_file = \"/k\""),
        ["patroni.key_file"] = ("\"/key.pem\"", "cert_file = \"/c\""),
        ["patroni.timeout"] = ("\"6s\"", ""),
        ["nodes.name"] = ("\"pg09\"", ""),
        ["nodes.host"] = ("\"pg09.example.com\"", ""),
        ["nodes.port"] = ("5433", ""),
        ["nodes.agent"] = ("\"pg09:8432\"", ""),
        ["nodes.http"] = ("\"[fe80::1]:8008\"", ""),
        ["nodes.pgcm"] = ("\"pg09:8080\"", ""),
        ["nodes.status"] = ("\"pg09:8009\"", ""),
        ["nodes.wal_directory"] = ("\"/wal\"", ""),
        ["nodes.data_directory"] = ("\"/data\"", ""),
        ["nodes.config_file"] = ("\"/etc/postgresql.conf\"", ""),
        ["nodes.log_file"] = ("\"/log\"", ""),
        ["nodes.failure_domain"] = ("\"rack 1\"", ""),
        ["nodes.weight"] = ("-5", ""),
        ["nodes.no_failover"] = ("true", ""),
        ["nodes.no_sync"] = ("true", ""),
        ["nodes.sync_priority"] = ("2", ""),
        ["nodes.replicate_from"] = ("[\"m\"]", "[[nodes]]\nname = 'm'\nhost = 'm'\nagent = 'm:1'\nhttp = 'm:2'"),
        ["nodes.clone_from"] = ("true", ""),
        ["nodes.no_load_balance"] = ("true", ""),
        ["nodes.tags"] = ("[\"dc=east\"]", ""),
        ["tls.limit_proxies"] = ("true", ""),
        ["etcd.peer_port"] = ("12380", ""),
        ["etcd.epoch"] = ("2", ""),
        ["nodes.site"] = ("\"b\"", ""),
        ["poolers.site"] = ("\"b\"", ""),
        ["witnesses.site"] = ("\"b\"", ""),
        ["sites.name"] = ("\"c\"", NodeWithPooler),
        ["sites.virtual_address"] = ("\"10.1.0.20\"", NodeWithPooler),
        ["witnesses.name"] = ("\"third\"", ""),
        ["witnesses.host"] = ("\"10.0.0.9\"", ""),
        ["notifications.name"] = ("\"chat\"", ""),
        ["notifications.type"] = ("\"slack\"", ""),
        ["notifications.events"] = ("[\"PoolerPaused\"]", ""),
        ["notifications.nodes"] = ("[\"pg01\"]", ""),
        ["notifications.only_problems"] = ("true", ""),
        ["notifications.timeout"] = ("\"3s\"", ""),
        ["notifications.url_file"] = ("\"/other\"", ""),
        ["notifications.command"] = ("[\"/bin/page\"]", ""),
        ["notifications.server"] = ("\"mail:587\"", ""),
        ["notifications.starttls"] = ("false", ""),
        ["notifications.implicit_tls"] = ("true", ""),
        ["notifications.helo_name"] = ("\"db1.example.org\"", ""),
        ["notifications.ca_file"] = ("\"/ca.pem\"", ""),
        ["poolers.status"] = ("\"app1:8009\"", ""),
        ["poolers.http"] = ("\"app1:8434\"", ""),
        ["notifications.to"] = ("[\"b@example.org\"]", ""),
        ["notifications.user"] = ("\"u\"", ""),
        ["notifications.password_file"] = ("\"/secret\"", ""),
        ["notifications.from"] = ("\"a@example.org\"", ""),
        ["poolers.name"] = ("\"pool9\"", ""),
        ["poolers.host"] = ("\"pool9.example.com\"", ""),
        ["poolers.port"] = ("6433", ""),
        ["poolers.node"] = ("\"pg01\"", "[[nodes]]\nname = \"pg01\"\nhost = \"h\"\nagent = \"h:1\"\nhttp = \"h:2\""),
        ["poolers.keeper"] = ("\"h:4\"", ""),
        ["backup.repository"] = ("\"/mnt/backup\"", ""),
        ["backup.config_file"] = ("\"/etc/pgbackrest.conf\"", ""),
        ["backup.stanza"] = ("\"main\"", ""),
        ["backup.passphrase_file"] = ("\"/secret\"", ""),
        ["backup.s3_endpoint"] = ("\"s3.example.org:9000\"", ""),
        ["backup.s3_region"] = ("\"eu-central-1\"", ""),
        ["backup.s3_key_id"] = ("\"key\"", ""),
        ["backup.s3_secret_file"] = ("\"/secret\"", ""),
        ["backup.s3_ca_file"] = ("\"/ca.pem\"", ""),
        ["backup.keep_days"] = ("30", ""),
        ["backup.read_only"] = ("true", ""),
        ["backup.options"] = ("[\"compress-level=6\", \"delta=y\"]", ""),
        ["backup.recovery_settings"] = ("[\"shared_buffers=8GB\"]", ""),
        ["backup.keep_full"] = ("4", ""),
        ["backup.processes"] = ("8", ""),
        ["backup.full_interval"] = ("\"14d\"", ""),
        ["backup.incremental_interval"] = ("\"6h\"", ""),
        ["backup.test_interval"] = ("\"0s\"", ""),
        ["backup.start_time"] = ("\"22:30\"", ""),
        ["backup.max_age"] = ("\"36h\"", ""),
        ["poolers.user"] = ("\"admin\"", ""),
        ["poolers.password_file"] = ("\"/secret\"", ""),
        ["poolers.ca_file"] = ("\"/ca.pem\"", ""),
        ["poolers.database"] = ("\"console\"", ""),
        ["poolers.socket_directory"] = ("\"/run/pgbouncer\"", ""),
        ["poolers.config_file"] = ("\"/pgbouncer.ini\"", ""),
        ["poolers.template_file"] = ("\"/pgbouncer.template\"", ""),
    };

    static readonly Dictionary<string, (string Key, string Value)[]> RequiredKeys = new()
    {
        ["nodes"] = [("name", "\"n\""), ("host", "\"h\""), ("agent", "\"h:1\""), ("http", "\"h:2\"")],
        ["sites"] = [("name", "\"b\""), ("virtual_address", "\"10.1.0.10\"")],
        ["witnesses"] = [("name", "\"w\""), ("host", "\"10.0.0.8\"")],
        ["notifications"] = [("name", "\"n\""), ("url_file", "\"/url\"")],
        ["poolers"] = [("name", "\"p\""), ("host", "\"h\""), ("keeper", "\"h:3\"")],
    };

    public static TheoryData<string> AllPaths => [.. ConfigSchema.Options.Select(option => option.Path)];

    public static TheoryData<string> PathsOutsideArrays =>
        [.. ConfigSchema.Options.Where(option => !option.IsInArray).Select(option => option.Path)];

    [Fact]
    public void Every_option_has_a_sample_and_every_sample_an_option() =>
        Assert.Equal(ConfigSchema.Options.Select(option => option.Path).Order(), Samples.Keys.Order());

    [Theory]
    [MemberData(nameof(AllPaths))]
    public void A_file_changes_the_property_of_the_option_and_no_other(string path)
    {
        var option = Option(path);

        var without = Leaves(ConfigTexts.Load(File(option, withSample: false)).Config);
        var loaded = ConfigTexts.Load(File(option, withSample: true));
        var with = Leaves(loaded.Config);

        var changed = with.Where(leaf => !Equals(leaf.Value, without[leaf.Key])).Select(leaf => leaf.Key).ToList();
        Assert.Equal(path == "cluster.name" ? [PropertyPath(path), "Etcd.Namespace"] : [PropertyPath(path)], changed);
        Assert.Equal(ConfigSource.File, loaded.Origins[option.IsInArray ? $"{option.Section}[0].{option.Name}" : path].Source);
    }

    [Theory]
    [MemberData(nameof(PathsOutsideArrays))]
    public void A_variable_sets_its_option_and_overrides_the_file(string path)
    {
        var option = Option(path);
        var expected = ConfigTexts.Load(File(option, withSample: true));

        var actual = ConfigTexts.Load(File(option, withSample: false), environment: new() { [option.EnvironmentVariable!] = AsText(path) });

        Assert.Equal("PGCLUSTER_" + path.ToUpperInvariant().Replace('.', '_'), option.EnvironmentVariable);
        Assert.Equal(expected.Config, actual.Config);
        Assert.Equal(new(ConfigSource.Environment, option.EnvironmentVariable!, default), actual.Origins[path]);
    }

    [Theory]
    [MemberData(nameof(PathsOutsideArrays))]
    public void A_flag_sets_its_option_and_overrides_the_variable(string path)
    {
        var option = Option(path);
        var expected = ConfigTexts.Load(File(option, withSample: true));
        var standard = ConfigTexts.Load(File(option, withSample: false)).Config;
        // The variable repeats the value of the file without the sample, so that only the flag can cause a difference.
        // A list or an empty value gets no variable.
        var valueInFile = Leaves(standard)[PropertyPath(path)];
        var isList = path is "etcd.endpoints" or "roles.hook" or "tls.operators" or "tls.data_loss_operators" or "agent.pgcm_clients"
            or "backup.options" or "backup.recovery_settings" or "rejoin.external_slots" or "postgres.allow_from" or "agent.callback"
            or "patroni.urls" or "virtual_address.callback" or "postgres.packages" or "certificate.names";
        var environment = new Dictionary<string, string>();
        if (!isList && valueInFile is not ("" or null))
        {
            environment[option.EnvironmentVariable!] = AsVariable(valueInFile);
        }


        var actual = ConfigTexts.Load(File(option, withSample: false), environment, new() { [path] = AsText(path) });

        Assert.Equal("--" + path.Replace('.', '-').Replace('_', '-'), option.Flag);
        Assert.Equal(expected.Config, actual.Config);
        Assert.Equal(new(ConfigSource.Flag, option.Flag!, default), actual.Origins[path]);
    }

    [Fact]
    public void Every_property_of_the_configuration_is_an_option()
    {
        var config = ConfigTexts.Load(ConfigTexts.ThreeNodes).Config with
        {
            Notifications = [new() { Name = "n" }], Witnesses = [new("w", "10.0.0.8")], Sites = [new("b", "")],
        };
        var properties = Leaves(config).Keys.Where(name => !name.Contains("[1]", StringComparison.Ordinal)).Order();

        Assert.Equal(ConfigSchema.Options.Select(option => PropertyPath(option.Path)).Order(), properties);
    }

    [Fact]
    public void Every_option_has_unique_names_and_help_text()
    {
        var outside = ConfigSchema.Options.Where(option => !option.IsInArray).ToList();
        Assert.Equal(ConfigSchema.Options.Count, ConfigSchema.Options.DistinctBy(option => option.Path).Count());
        Assert.Equal(outside.Count, outside.DistinctBy(option => option.EnvironmentVariable).Count());
        Assert.Equal(outside.Count, outside.DistinctBy(option => option.Flag).Count());
        Assert.All(ConfigSchema.Options, option =>
        {
            Assert.EndsWith(".", option.Help, StringComparison.Ordinal);
            Assert.NotEmpty(option.Unit);
            Assert.NotEmpty(option.Expected);
            Assert.Equal(option.IsInArray, option.Flag is null);
            Assert.Equal(option.IsInArray, option.EnvironmentVariable is null);
        });
    }

    static ConfigOption Option(string path) => ConfigSchema.Options.Single(option => option.Path == path);

    /// <summary>A file with the required keys and the option's dependencies, with or without the sample value.</summary>
    static string File(ConfigOption option, bool withSample)
    {
        var (value, also) = Samples[option.Path];
        var required = RequiredKeys.GetValueOrDefault(option.Section, []);
        // Some options must be set together, such as user and password_file. Such an option needs a value even without the sample.
        var isSetWithOthers = option is { Section: "etcd" or "patroni", Name: "user" or "password_file" or "cert_file" or "key_file" }
            || option is { Section: "tls" or "certificate", Name: "ca_file" or "cert_file" or "key_file" };
        var valueWithoutSample = isSetWithOthers ? "\"/other\"" : required.FirstOrDefault(key => key.Key == option.Name).Value;
        // Null if the file omits the option.
        var own = withSample ? value : valueWithoutSample;

        var lines = new List<string>();
        if (option.Path != "cluster.name")
        {
            lines.AddRange(["[cluster]", "name = \"demo\""]);
        }

        if (option.Section != "cluster" || option.Path == "cluster.name")
        {
            lines.Add(option.IsInArray ? $"[[{option.Section}]]" : $"[{option.Section}]");
        }

        if (own is not null)
        {
            lines.Add($"{option.Name} = {own}");
        }
        else if (option.Path == "cluster.name")
        {
            lines.Add("name = \"demo\"");
        }

        lines.AddRange(required.Where(key => key.Key != option.Name).Select(key => $"{key.Key} = {key.Value}"));
        lines.Add(also);
        return string.Join('\n', lines);
    }

    /// <summary>The sample as a variable or flag has it: without quotes, a list with commas.</summary>
    static string AsText(string path) => Samples[path].Value.Trim('[', ']').Replace("\"", "", StringComparison.Ordinal);

    static string AsVariable(object value) => value switch
    {
        TimeSpan duration => DurationText.Format(duration),
        TimeOnly time => $"{time.Hour}:{time.Minute:00}",
        ClusterManager or CrashPolicy or FailoverMode or WatchdogMode or SynchronousMode or SynchronousMethod or ServerAuthentication
            or AddressTarget or Owner => value.ToString()!.ToLowerInvariant(),
        QuorumRule.StrictMajority => "strict_majority",
        _ => value.ToString()!,
    };

    /// <summary>failover.pause_timeout is Failover.PauseTimeout, nodes.port is Nodes[0].Port, cluster.name is Name.</summary>
    static string PropertyPath(string path)
    {
        var (section, name) = path.Split('.') is [var first, var second] ? (first, second) : throw new ArgumentException(path);
        var property = string.Concat(name.Split('_').Select(Capitalised));
        return section switch
        {
            "cluster" => property,
            "nodes" or "poolers" or "witnesses" or "sites" or "notifications" => $"{Capitalised(section)}[0].{property}",
            _ => $"{string.Concat(section.Split('_').Select(Capitalised))}.{property}",
        };
    }

    static string Capitalised(string word) => char.ToUpperInvariant(word[0]) + word[1..];

    /// <summary>The values of a configuration by their property paths, such as Failover.PauseTimeout and Nodes[0].Port.</summary>
    static Dictionary<string, object?> Leaves(object record, string prefix = "")
    {
        var leaves = new Dictionary<string, object?>();
        foreach (var property in record.GetType().GetProperties(BindingFlags.Public | BindingFlags.Instance)
            .Where(property => property.CanWrite && !property.PropertyType.IsSubclassOf(typeof(Delegate))))
        {
            var value = property.GetValue(record);
            IEnumerable<KeyValuePair<string, object?>> below = value switch
            {
                ConfigList<NodeConfig> nodes => nodes.SelectMany((node, i) => Leaves(node, $"{prefix}Nodes[{i}].")),
                ConfigList<PoolerConfig> poolers => poolers.SelectMany((pooler, i) => Leaves(pooler, $"{prefix}Poolers[{i}].")),
                ConfigList<SiteConfig> sites => sites.SelectMany((site, i) => Leaves(site, $"{prefix}Sites[{i}].")),
                ConfigList<WitnessConfig> witnesses => witnesses.SelectMany((witness, i) => Leaves(witness, $"{prefix}Witnesses[{i}].")),
                ConfigList<NotificationConfig> receivers =>
                    receivers.SelectMany((receiver, i) => Leaves(receiver, $"{prefix}Notifications[{i}].")),
                not null when value.GetType().Name.EndsWith("Config", StringComparison.Ordinal) =>
                    Leaves(value, $"{prefix}{property.Name}."),
                _ => [new(prefix + property.Name, value)],
            };
            foreach (var (name, leaf) in below)
            {
                leaves.Add(name, leaf);
            }
        }

        return leaves;
    }
}
