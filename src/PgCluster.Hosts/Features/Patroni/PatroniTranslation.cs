using PgCluster.Engine.Managers.Patroni;

namespace PgCluster.Hosts;

/// <summary>Translates the configuration of a Patroni cluster to ours, and says what is carried over and what is not.</summary>
/// <param name="members">The Patroni of every host. Each host has one running server, and one of those is the primary.</param>
internal sealed class PatroniTranslation(string name, string database, IReadOnlyList<PatroniSurvey> members)
{
    private const string Name = "PatroniOptions";

    private static readonly string[] Events = ["on_start", "on_stop", "on_role_change"];

    public PatroniSurvey Primary { get; } = members.First(member => member.Host.Servers[0].IsPrimary);

    public PatroniFacts Facts => field ??= new(Primary.Scope, Primary.Cluster, Primary.Settings, Primary.Host.Servers[0].SystemIdentifier);

    /// <summary>The options that are carried over, in a few words each.</summary>
    public IEnumerable<string> Carried
    {
        get
        {
            var synchronous = Facts.Settings.Synchronous;
            yield return Facts.Settings.IsSynchronous
                ? Invariant($"synchronous mode {synchronous.Mode.ToString().ToLowerInvariant()} with {synchronous.Standbys} standby")
                : "asynchronous replication";
            yield return $"the etcd at {string.Join(", ", Endpoints)}, with the login of {Primary.Name}";
            var (plain, translated) = (Blueprint.Config, Config);
            foreach (var node in plain.Nodes.Where(node => node != translated.Node(node.Name)))
            {
                yield return $"the tags of {node.Name}";
            }

            if (Facts.ExternalSlots.Count > 0)
            {
                yield return $"the slots {string.Join(", ", Facts.ExternalSlots)}";
            }

            if (Callback is [var program, ..])
            {
                yield return $"the callback {program}";
            }

            if (Backups is { } backups)
            {
                yield return $"the backups of stanza {backups.Stanza}";
            }
        }
    }

    /// <summary>A warning for each thing that is not carried over.</summary>
    public IEnumerable<PreflightCheck> Omitted
    {
        get
        {
            if (Facts.Settings.Others.Count > 0)
            {
                yield return Warning(
                    $"these options of Patroni are not carried over: {string.Join(", ", Facts.Settings.Others)}",
                    "PgCluster has its own timeouts; see Get-Help about_PgGuide_patroni");
            }

            var callbacks = members.SelectMany(member => member.Callbacks.Keys).Except(Callback.Length > 0 ? Events : []);
            if (string.Join(", ", callbacks.Union(members.SelectMany(member => member.Hooks))) is { Length: > 0 } programs)
            {
                yield return Warning(
                    $"these callbacks are not carried over: {programs}",
                    $"set agent.callback to one program that handles on_start, on_stop and on_role_change, the role primary and {name}");
            }

            if (string.Join(", ", Primary.ReplicaMethods.Except(["basebackup"])) is { Length: > 0 } methods)
            {
                yield return Warning($"create_replica_methods is not carried over: {methods}", "");
            }

            if (members.Any(member => member.RequiresWatchdog))
            {
                yield return Warning(
                    "the watchdog device is not carried over, and the agents use their software watchdog",
                    "to keep it, give the device to postgres at every boot, and set leader.watchdog");
            }

            if (Endpoints is [var only])
            {
                yield return Warning(
                    $"Patroni discovers the members of etcd, but the agents would use only {only}",
                    "list all members as etcd.endpoints in a prepared file");
            }

            yield return BackupWarning();
        }
    }

    /// <summary>The tables of cluster.toml.</summary>
    public ConfigTables Tables => ConfigTables.Parse(Blueprint.Text, Blueprint.File).With(ConfigTables.Between(Blueprint.Config, Config));

    private ConfigDocument Blueprint => field ??= new(
        new ClusterBlueprint(name, database, Primary.Host.Servers[0].Version, AllowFrom: [], [.. members.Select(NodeOf)], IsAdopted: true)
        {
            Ownership = new() { Etcd = Owner.External, Poolers = Owner.External },
        }.ToToml(),
        HostTexts.ConfigFile);

    private ClusterConfig Config
    {
        get
        {
            var config = MemberOverlay.ApplyUnchecked(Blueprint.Config, Facts.Over(Members.From([]), actor: ""));
            return config with
            {
                Ownership = new() { Etcd = Owner.External, Poolers = Owner.External },
                Etcd = Primary.EtcdLogin.ApplyTo(Endpoints.Count > 0 ? config.Etcd with { Endpoints = [.. Endpoints] } : config.Etcd),
                Agent = config.Agent with { Callback = [.. Callback] },
                Rejoin = config.Rejoin with { Slots = Primary.UsesSlots || Facts.ExternalSlots.Count > 0 },
                Failover = config.Failover with { MaxDataLoss = Facts.Settings.MaximumLag },
                Backup = Backups ?? config.Backup,

                // While this option is set, the agents never initialize the cluster on their own, not even after a power cut.
                Patroni = config.Patroni with { Urls = [$"{(Primary.HasTls ? "https" : "http")}://{ApiOf(Primary)}"] },
            };
        }
    }

    private IReadOnlyList<string> Endpoints => [.. members.SelectMany(member => member.EtcdEndpoints).Distinct()];

    private BackupConfig? Backups => PatroniBackups.Find(Primary.Host.ArchiveCommand, Primary.BackupFiles);

    /// <summary>
    /// The command line that every member runs for all three events; empty for none. agent.callback has the same arguments, but a program
    /// that was written for one event may not expect the others.
    /// </summary>
    private string[] Callback
    {
        get
        {
            // The last two arguments are the role, which earlier versions call master, and the name of the cluster.
            if (members.Any(member => member.MajorVersion < 4 || member.Scope != name))
            {
                return [];
            }

            var commands = members.SelectMany(member => Events.Select(member.Callbacks.GetValueOrDefault)).Distinct().ToList();
            return commands is [{ } command] && !command.ContainsAny('"', '\'', '\\')
                ? command.Split(' ', StringSplitOptions.RemoveEmptyEntries)
                : [];
        }
    }

    private static PlannedNode NodeOf(PatroniSurvey member)
    {
        var server = member.Host.Servers[0];
        return new(member.Name, member.Address, server.Port, server.DataDirectory, server.SeparateConfigFile)
        {
            // A load balancer that checks with TLS would fail at the status listener, which has none.
            Status = member.HasTls ? null : member.Listen,
            WalDirectory = member.Host.WalDirectory ?? "",
        };
    }

    private static HostPort ApiOf(PatroniSurvey member) => new(member.Address, member.Listen!.Port);

    private static PreflightCheck Warning(string evidence, string remedy) => new(Name, CheckStatus.Warning, evidence, remedy);

    private PreflightCheck BackupWarning()
    {
        if (Backups is not null)
        {
            return Warning(
                "the schedule of the backups is not carried over, and patronictl no longer tells a job which node is the primary",
                "keep your jobs, or remove them and the intervals in [backup]");
        }

        return Warning(
            "no backups are carried over, because archive_command does not call pgBackRest with a file in /etc; the command itself stays",
            "keep your backup tool, or configure [backup] afterwards");
    }
}
