using static PgCluster.Engine.Configuration.ConfigKinds;

namespace PgCluster.Engine.Configuration;

/// <summary>
/// The only list of the options. Reading, precedence, defaults, errors and rendering all come from it. An option is added here and in its
/// record, whose initial value is the default.
/// Each row has the arguments of <see cref="ConfigSection{T}.Add"/>: the key, the kind, a getter, a setter and the help.
/// </summary>
internal static class ConfigSchema
{
    static readonly TimeSpan OneSecond = TimeSpan.FromSeconds(1);

    /// <summary>etcd needs 1 to 2 s to change its own leader: under a shorter lease that would count as the loss of the primary.</summary>
    static readonly TimeSpan ShortestLease = TimeSpan.FromSeconds(3);

    /// <summary>Stands for an address that is required, until it is bound.</summary>
    static readonly HostPort NoAddress = new("", 0);

    static readonly NodeConfig NewNode = new() { Name = "", Host = "", Agent = NoAddress, Http = NoAddress };

    static readonly PoolerConfig NewPooler = new() { Name = "", Host = "", Keeper = NoAddress };

    /// <summary>A configuration where nothing is set.</summary>
    internal static ClusterConfig Defaults { get; } = new() { Name = "" };

    /// <summary>The tables, in the order they are rendered.</summary>
    internal static IReadOnlyList<ConfigSection> Sections { get; } =
    [
        new TableSection<ClusterConfig>("cluster",
            "General settings of the cluster.",
            c => c, (_, c) => c)
        {
            { "name", Name, c => c.Name, (c, v) => c with { Name = v }, "Name of the cluster.", Fallback.None },
            { "manager", Choice<ClusterManager>(), c => c.Manager, (c, v) => c with { Manager = v },
                "Cluster manager that starts, stops and promotes PostgreSQL. native: the PgCluster agents. pacemaker: Pacemaker. "
                + "patroni: Patroni, without agents or etcd." },
        },
        OwnershipConfig.Section(),
        new TableSection<EtcdConfig>("etcd",
            "Connection to etcd and the names of the keys.",
            c => c.Etcd, (c, s) => c with { Etcd = s })
        {
            { "endpoints", Endpoints, e => e.Endpoints, (e, v) => e with { Endpoints = v }, "Client URLs of the etcd members." },
            { "peer_port", Port, e => e.PeerPort, (e, v) => e with { PeerPort = v },
                "Port on which the members that PgCluster sets up connect to each other." },
            { "epoch", Integer("number", 1, int.MaxValue), e => e.Epoch, (e, v) => e with { Epoch = v },
                "Raised by a forced move that builds a new etcd at the other site. Edit it only as the check StoreEpoch advises." },
            { "namespace", KeyPrefix, e => e.Namespace, (e, v) => e with { Namespace = v },
                "Prefix of all etcd keys of this cluster. Empty for no prefix.", Fallback.From("/pgcluster/ followed by cluster.name") },
            { "user", Text, e => e.User, (e, v) => e with { User = v }, "etcd user name. Empty if etcd has no authentication." },
            { "password_file", OptionalPath, e => e.PasswordFile, (e, v) => e with { PasswordFile = v },
                "File that contains the password of etcd.user." },
            { "ca_file", OptionalPath, e => e.CaFile, (e, v) => e with { CaFile = v },
                "PEM file with the CA that signed the etcd server certificates. Empty to use the system's trusted CAs." },
            { "cert_file", OptionalPath, e => e.CertFile, (e, v) => e with { CertFile = v },
                "PEM file with the client certificate for etcd." },
            { "key_file", OptionalPath, e => e.KeyFile, (e, v) => e with { KeyFile = v },
                "PEM file with the private key of etcd.cert_file." },
            { "timeout", Duration(), e => e.Timeout, (e, v) => e with { Timeout = v }, "Timeout of one etcd request." },
            { "dial_timeout", Duration(), e => e.DialTimeout, (e, v) => e with { DialTimeout = v },
                "Timeout of one attempt to connect to an etcd member." },
            { "keep_alive_time", Duration(OneSecond), e => e.KeepAliveTime, (e, v) => e with { KeepAliveTime = v },
                "Idle time after which a keepalive ping is sent to etcd." },
            { "keep_alive_timeout", Duration(OneSecond), e => e.KeepAliveTimeout, (e, v) => e with { KeepAliveTimeout = v },
                "Time to wait for the reply to a keepalive ping before the connection is closed." },
            { "primary_key", Key, e => e.PrimaryKey, (e, v) => e with { PrimaryKey = v },
                "Key, relative to etcd.namespace, that stores the address of the primary." },
        },
        new TableSection<TlsConfig>("tls",
            "Mutual TLS between agents, proxies, cmdlets and the command line. Set all three files or none.",
            c => c.Tls, (c, s) => c with { Tls = s })
        {
            { "ca_file", OptionalPath, t => t.CaFile, (t, v) => t with { CaFile = v },
                "PEM file with the CA that signed the server and client certificates." },
            { "cert_file", OptionalPath, t => t.CertFile, (t, v) => t with { CertFile = v },
                "PEM file with the certificate of this host or operator." },
            { "key_file", OptionalPath, t => t.KeyFile, (t, v) => t with { KeyFile = v },
                "PEM file with the private key of tls.cert_file." },
            { "operators", CertificateNames, t => t.Operators, (t, v) => t with { Operators = v },
                "Certificate names of the users and scripts that may change the cluster. Other certificates, except those of the "
                    + "cluster's hosts, are read-only. If empty, every certificate signed by the CA has full access." },
            { "data_loss_operators", CertificateNames, t => t.DataLossOperators, (t, v) => t with { DataLossOperators = v },
                "Names from tls.operators that may also force a failover that can lose acknowledged commits, or restore the cluster." },
            { "limit_proxies", TrueOrFalse, t => t.LimitProxies, (t, v) => t with { LimitProxies = v },
                "Let the certificate of a pooler without a node only read the status and the logins. Requires tls.operators." },
        },
        CertificateConfig.Section(),
        new TableSection<PostgresConfig>("postgres",
            "Settings for all PostgreSQL servers of the cluster.",
            c => c.Postgres, (c, s) => c with { Postgres = s })
        {
            { "bin_directory", OptionalPath, p => p.BinDirectory, (p, v) => p with { BinDirectory = v },
                "Directory of the PostgreSQL server programs. Empty to search for the major version of the data directory. A major version "
                + "in the path is replaced by that of the data if the resulting directory exists." },
            { "user", NonEmptyText, p => p.User, (p, v) => p with { User = v }, "SQL role that the agent connects as." },
            { "database", NonEmptyText, p => p.Database, (p, v) => p with { Database = v },
                "Database of the application. The agent uses it only if its role cannot work in the database postgres." },
            { "password_file", OptionalPath, p => p.PasswordFile, (p, v) => p with { PasswordFile = v },
                "Password file in the format of .pgpass (mode 0600), for postgres.user and postgres.replication_user." },
            { "ca_file", OptionalPath, p => p.CaFile, (p, v) => p with { CaFile = v },
                "PEM file with the CA that signed the PostgreSQL server certificates. If set, connections to other nodes use "
                    + "sslmode=verify-full. If empty, primary_conninfo decides." },
            { "authentication", Choice<ServerAuthentication>(), p => p.Authentication, (p, v) => p with { Authentication = v },
                "Authentication methods that the agent accepts from the server of another node. hashed: no clear-text password "
                    + "unless the server certificate is verified. scram: SCRAM only. any: all methods." },
            { "allow_from", Networks, p => p.AllowFrom, (p, v) => p with { AllowFrom = v },
                "Networks that applications connect from. They are written to pg_hba.conf only when a cluster or a pooler is created." },
            { "locale", Locale, p => p.Locale, (p, v) => p with { Locale = v }, "Locale with which a new cluster is initialized." },
            { "encoding", ServerEncoding.Kind, p => p.Encoding, (p, v) => p with { Encoding = v },
                "Encoding with which a new cluster is initialized." },
            { "packages", PackageNames, p => p.Packages, (p, v) => p with { Packages = v },
                "Further packages, such as extensions, that the commands for hosts install on every node. A major version of "
                    + "PostgreSQL in a name is replaced by that of the cluster. Removing a name does not remove the package." },
            { "replication_user", NonEmptyText, p => p.ReplicationUser, (p, v) => p with { ReplicationUser = v },
                "SQL role that standbys use for streaming replication." },
            { "connect_timeout", Duration(), p => p.ConnectTimeout, (p, v) => p with { ConnectTimeout = v },
                "Timeout of one attempt to connect to PostgreSQL, and of one probe of a server." },
        },
        new TableSection<AgentConfig>("agent",
            "Settings of the agent (pgcluster supervise). Some also apply to the proxy and the observer.",
            c => c.Agent, (c, s) => c with { Agent = s })
        {
            { "probe_interval", Duration(), a => a.ProbeInterval, (a, v) => a with { ProbeInterval = v },
                "Time between two probes of the local PostgreSQL server." },
            { "state_ttl", Duration(OneSecond), a => a.StateTtl, (a, v) => a with { StateTtl = v },
                "Time after which the state that an agent or proxy publishes in etcd expires if it is not renewed." },
            { "handover_on_stop", TrueOrFalse, a => a.HandoverOnStop, (a, v) => a with { HandoverOnStop = v },
                "Drain the node whenever its agent is stopped or restarted. On the primary, this is a planned failover." },
            { "handoff_directory", OptionalPath, a => a.HandoffDirectory, (a, v) => a with { HandoffDirectory = v },
                "Directory for the socket through which a daemon passes its listeners and state to its successor. Empty disables "
                    + "in-place upgrades." },
            { "drain_timeout", Duration(), a => a.DrainTimeout, (a, v) => a with { DrainTimeout = v },
                "Time that open streams may continue in the old process after an in-place upgrade." },
            { "pgcm_clients", Networks, a => a.PgcmClients, (a, v) => a with { PgcmClients = v },
                "Addresses and networks that may connect to nodes.pgcm. Empty allows all." },
            { "key_retry_interval", Duration(), a => a.KeyRetryInterval, (a, v) => a with { KeyRetryInterval = v },
                "Delay before a failed write or watch of an etcd key is retried." },
            { "callback", CommandLine, a => a.Callback, (a, v) => a with { Callback = v },
                "Program and arguments that each agent runs when its server starts, stops or changes its role. The event, the role and "
                + "the cluster name are appended." },
        },
        new TableSection<ProxyConfig>("proxy",
            "Settings of the proxy (pgcluster proxy), which points a PgBouncer to the primary.",
            c => c.Proxy, (c, s) => c with { Proxy = s })
        {
            { "poll_interval", Duration(), p => p.PollInterval, (p, v) => p with { PollInterval = v },
                "Time between two reads of etcd.primary_key. The proxy also watches the key, so polling is only a fallback." },
            { "get_timeout", Duration(), p => p.GetTimeout, (p, v) => p with { GetTimeout = v },
                "Timeout of one read of etcd.primary_key." },
            { "retry_interval", Duration(), p => p.RetryInterval, (p, v) => p with { RetryInterval = v },
                "Delay before a failed attempt to repoint PgBouncer is retried." },
            { "pooler_timeout", Duration(), p => p.PoolerTimeout, (p, v) => p with { PoolerTimeout = v },
                "Timeout of one attempt to repoint or probe PgBouncer." },
        },
        new TableSection<LeaderConfig>("leader",
            "The leader lease in etcd, and fencing of the leader.",
            c => c.Leader, (c, s) => c with { Leader = s })
        {
            { "ttl", Duration(ShortestLease), l => l.Ttl, (l, v) => l with { Ttl = v },
                "Lifetime of the leader lease. After the primary's host is lost, an automatic failover begins when the lease expires." },
            { "failsafe", TrueOrFalse, l => l.Failsafe, (l, v) => l with { Failsafe = v },
                "Keep the primary running while etcd is unavailable, as long as all other agents confirm that there is no other leader." },
            { "standby_lease", DurationOrZero(OneSecond), l => l.StandbyLease, (l, v) => l with { StandbyLease = v },
                "Lifetime of a second, short lease that the standbys grant to the leader. A lost or isolated primary is then replaced "
                    + "after this time instead of leader.ttl. 0s disables it." },
            { "watchdog", Choice<WatchdogMode>(), l => l.Watchdog, (l, v) => l with { Watchdog = v },
                "Use of a watchdog device to reset the leader's host if PostgreSQL cannot be stopped before the lease expires. "
                    + "off: never. automatic: if the device is usable. required: a node without a usable device cannot become the "
                    + "leader." },
            { "watchdog_device", RequiredPath, l => l.WatchdogDevice, (l, v) => l with { WatchdogDevice = v },
                "Path of the watchdog device." },
        },
        new TableSection<RejoinConfig>("rejoin",
            "What an agent may do automatically to rejoin its node as a standby, and the replication slots that support this.",
            c => c.Rejoin, (c, s) => c with { Rejoin = s })
        {
            { "rewind", TrueOrFalse, r => r.Rewind, (r, v) => r with { Rewind = v },
                "Allow pg_rewind on a node whose WAL has diverged from the primary's." },
            { "base_backup", TrueOrFalse, r => r.BaseBackup, (r, v) => r with { BaseBackup = v },
                "Allow the agent to reinitialize the node from a base backup if it cannot rejoin otherwise." },
            { "keep_copy", TrueOrFalse, r => r.KeepCopy, (r, v) => r with { KeepCopy = v },
                "Keep what a rejoin discards, next to the data directory: the diverged WAL of a rewind, or the whole directory that a "
                    + "base backup replaces." },
            { "keep_wal_limit", Size, r => r.KeepWalLimit, (r, v) => r with { KeepWalLimit = v },
                "Disk space for keeping the WAL that rewinds and reinitializations discard. The oldest is removed first. 0 keeps none." },
            { "slots", TrueOrFalse, r => r.Slots, (r, v) => r with { Slots = v },
                "Maintain a physical replication slot for each node on all other nodes." },
            { "logical_slots", TrueOrFalse, r => r.LogicalSlots, (r, v) => r with { LogicalSlots = v },
                "Synchronize logical replication slots to the standbys, so that they survive a failover. Requires PostgreSQL 17 "
                    + "or later and rejoin.slots." },
            { "external_slots", SlotNames, r => r.ExternalSlots, (r, v) => r with { ExternalSlots = v },
                "Physical replication slots of other programs, such as Barman or pg_receivewal, to maintain on every node so that "
                    + "they survive a failover." },
            { "slot_wal_limit", Size, r => r.SlotWalLimit, (r, v) => r with { SlotWalLimit = v },
                "Maximum amount of WAL to retain for a node that is not streaming. Beyond this limit, its slot is dropped." },
        },
        BackupConfig.Section(),
        VirtualAddressConfig.Section(),
        new TableSection<FailoverConfig>("failover",
            "Modes, timeouts and limits of planned and automatic failovers.",
            c => c.Failover, (c, s) => c with { Failover = s })
        {
            { "mode", Choice<FailoverMode>(), f => f.Mode, (f, v) => f with { Mode = v },
                "Reaction to the loss of the primary. automatic: promote a standby. advice: only record in the history which "
                    + "standby would be promoted. manual: wait for an operator." },
            { "primary_crash", Choice<CrashPolicy>(), f => f.PrimaryCrash, (f, v) => f with { PrimaryCrash = v },
                "Reaction to a crash of the primary's PostgreSQL while its agent runs. failover: promote a standby. restart: "
                    + "restart in place. automatic: promote if a synchronous standby has every acknowledged commit, otherwise restart." },
            { "restart_timeout", Duration(), f => f.RestartTimeout, (f, v) => f with { RestartTimeout = v },
                "Time that a primary may spend in crash recovery before a standby replaces it. Recovery continues if no standby "
                    + "can be promoted. Also the time that Restart-PgClusterNode waits for a server to start." },
            { "health_check_timeout", Duration(), f => f.HealthCheckTimeout, (f, v) => f with { HealthCheckTimeout = v },
                "Timeout of one request for the state of an agent." },
            { "lock_timeout", Duration(), f => f.LockTimeout, (f, v) => f with { LockTimeout = v },
                "Timeout for acquiring or releasing the cluster lock." },
            { "lock_ttl", Duration(OneSecond), f => f.LockTtl, (f, v) => f with { LockTtl = v },
                "Time after which the cluster lock expires if its holder has died." },
            // pgcm's messages carry whole seconds: less than one would arrive as none at all.
            { "pause_timeout", Duration(OneSecond), f => f.PauseTimeout, (f, v) => f with { PauseTimeout = v },
                "Time that a pooler may take to pause, which includes waiting for open transactions to finish. A planned failover or "
                    + "restart uses failover.pause_attempt if that is shorter." },
            { "pause_attempt", Duration(), f => f.PauseAttempt, (f, v) => f with { PauseAttempt = v },
                "Longest time for which a planned failover or restart holds clients back while transactions finish. It then resumes "
                    + "the poolers and tries again. Set it above the length of the application's usual transactions." },
            { "blocker_timeout", Duration(), f => f.BlockerTimeout, (f, v) => f with { BlockerTimeout = v },
                "Time for which a planned failover or restart waits for sessions that block the pause. Other clients are served "
                    + "meanwhile." },
            { "pause_expiry", Duration(OneSecond), f => f.PauseExpiry, (f, v) => f with { PauseExpiry = v },
                "Time after which a paused pooler resumes automatically, counted from the pause request." },
            { "resume_timeout", Duration(), f => f.ResumeTimeout, (f, v) => f with { ResumeTimeout = v },
                "Timeout for repointing all poolers to a new primary, and for resuming them after a restart." },
            { "migrate_timeout", Duration(), f => f.MigrateTimeout, (f, v) => f with { MigrateTimeout = v },
                "Time allowed for stopping the old primary and promoting the new one. A planned failover must get from the pause "
                    + "to the promotion within pause_timeout + migrate_timeout. Also limits the fast shutdown when an agent demotes or "
                    + "restarts its server; an immediate shutdown follows." },
            { "undo_timeout", Duration(), f => f.UndoTimeout, (f, v) => f with { UndoTimeout = v },
                "Timeout of each undo step when an operation is rolled back." },
            { "follow_timeout", Duration(), f => f.FollowTimeout, (f, v) => f with { FollowTimeout = v },
                "Time that the other nodes have to start streaming from a new or restarted primary." },
            { "max_lag", Size, f => f.MaxLag, (f, v) => f with { MaxLag = v },
                "Maximum replication lag of the target of a planned failover. Also the default of max_data_loss and of the lag "
                    + "limit of Get-PgSyncedNode." },
            { "max_data_loss", OptionalSize, f => f.MaxDataLoss, (f, v) => f with { MaxDataLoss = v },
                "Maximum amount of WAL that an automatic failover may lose when replication is asynchronous. Empty to use max_lag." },
            { "blocker_age", Duration(), f => f.BlockerAge, (f, v) => f with { BlockerAge = v },
                "Minimum age at which an open transaction is reported as a blocker of a pause." },
            { "max_archive_backlog", Integer("WAL segments", 0, int.MaxValue),
                f => f.MaxArchiveBacklog, (f, v) => f with { MaxArchiveBacklog = v },
                "Number of WAL segments that may wait for the archiver before the checks report a backlog." },
        },
        new TableSection<HealthConfig>("health",
            "Health probes, and the vote of the health observers on each node.",
            c => c.Health, (c, s) => c with { Health = s })
        {
            { "interval", Duration(), h => h.Interval, (h, v) => h with { Interval = v },
                "Time between two reports of a health observer. It probes the nodes for each report, or for every second report "
                    + "while all nodes are healthy." },
            { "probe_timeout", Duration(), h => h.ProbeTimeout, (h, v) => h with { ProbeTimeout = v },
                "Timeout of one round of probes of all nodes." },
            { "failover_timeout", Duration(), h => h.FailoverTimeout, (h, v) => h with { FailoverTimeout = v },
                "Time that a node counts as healthy after a successful probe. Also the longest time that a primary may hang before "
                    + "it is replaced." },
            { "observer_timeout", Duration(OneSecond), h => h.ObserverTimeout, (h, v) => h with { ObserverTimeout = v },
                "Time after its last probe at which a health observer no longer counts in the vote." },
            { "quorum", Choice<QuorumRule>(), h => h.Quorum, (h, v) => h with { Quorum = v },
                "Share of the health observers that must report a node as healthy. strict_majority: more than half. "
                    + "half_or_more: half or more." },
        },
        new TableSection<SynchronousConfig>("synchronous",
            "Synchronous replication: how the leader manages synchronous_standby_names.",
            c => c.Synchronous, (c, s) => c with { Synchronous = s })
        {
            { "mode", Choice<SynchronousMode>(), s => s.Mode, (s, v) => s with { Mode = v },
                "manual: you set synchronous_standby_names, and the agents correct a standby's list only if it would name too few nodes "
                    + "after a promotion. performance: asynchronous replication. availability: synchronous "
                    + "replication, with fewer or no synchronous standbys while too few are available. protection: always synchronous; "
                    + "commits block while too few are available." },
            { "standbys", Integer("standbys", 1, 100), s => s.Standbys, (s, v) => s with { Standbys = v },
                "Number of standbys that must acknowledge a commit." },
            { "method", Choice<SynchronousMethod>(), s => s.Method, (s, v) => s with { Method = v },
                "any: quorum commit (ANY n) over all eligible standbys. first: priority-based (FIRST n), listing only the n "
                    + "preferred standbys." },
            { "max_lag", Size, s => s.MaxLag, (s, v) => s with { MaxLag = v },
                "Maximum replication lag at which a standby can become synchronous." },
        },
        new TableSection<RolesConfig>("roles",
            "Replication roles (Voter, StandBy, Spare). The leader assigns them unless synchronous.mode is manual.",
            c => c.Roles, (c, s) => c with { Roles = s })
        {
            { "voters", Integer("nodes", 1, 100), r => r.Voters, (r, v) => r with { Voters = v },
                "Desired number of nodes with the role Voter: the primary and the synchronous candidates." },
            { "standbys", Integer("nodes", 0, 100), r => r.Standbys, (r, v) => r with { Standbys = v },
                "Desired number of nodes with the role StandBy, which replicate asynchronously. The remaining nodes have the role Spare." },
            { "adjustment_interval", Duration(OneSecond), r => r.AdjustmentInterval, (r, v) => r with { AdjustmentInterval = v },
                "Time between two periodic role adjustments. A change of membership or health causes an adjustment immediately." },
            { "hook", CommandLine, r => r.Hook, (r, v) => r with { Hook = v },
                "Program and arguments that the leader runs after every role adjustment. It receives the plan as JSON on standard input." },
            { "hook_timeout", Duration(), r => r.HookTimeout, (r, v) => r with { HookTimeout = v },
                "Time after which roles.hook or a callback is killed." },
        },
        new TableSection<PacemakerConfig>("pacemaker",
            "Access to Pacemaker. Used only if cluster.manager is \"pacemaker\".",
            c => c.Pacemaker, (c, s) => c with { Pacemaker = s })
        {
            { "resource", Text, p => p.Resource, (p, v) => p with { Resource = v },
                "ID of the Pacemaker resource that runs PostgreSQL: the primitive or its promotable parent. May be empty if there "
                    + "is only one." },
            { "poll_interval", Duration(), p => p.PollInterval, (p, v) => p with { PollInterval = v },
                "Time between two reads of the cluster information base (CIB). It is also read whenever it changes." },
            { "query_timeout", Duration(), p => p.QueryTimeout, (p, v) => p with { QueryTimeout = v }, "Timeout of one read of the CIB." },
            { "command_timeout", Duration(), p => p.CommandTimeout, (p, v) => p with { CommandTimeout = v },
                "Timeout of one Pacemaker command. It does not include the transition that the command causes." },
            { "primary_xpath", XPath, p => p.PrimaryXpath, (p, v) => p with { PrimaryXpath = v },
                "XPath that selects the primary's node in the CIB. Empty to select the online node with the status PRI." },
            { "synchronous_xpath", XPath, p => p.SynchronousXpath, (p, v) => p with { SynchronousXpath = v },
                "XPath that selects the synchronous standby's node in the CIB. Empty to select the online node with the status HS:sync." },
            { "clear_lock_file", TrueOrFalse, p => p.ClearLockFile, (p, v) => p with { ClearLockFile = v },
                "Remove PGSQL.lock on a former primary that is verified not to have diverged, and let Pacemaker start it as a standby." },
        },
        PatroniConfig.Section(),
        new TableArraySection<NodeConfig>("nodes",
            "One PostgreSQL server and its agent.",
            NewNode, c => c.Nodes, (c, v) => c with { Nodes = v })
        {
            { "name", Name, n => n.Name, (n, v) => n with { Name = v },
                "Name of the node. It is also the application_name of its replication connection.", Fallback.None },
            { "host", Host, n => n.Host, (n, v) => n with { Host = v },
                "Host name or IP address at which other nodes and poolers connect to PostgreSQL.", Fallback.None },
            { "port", Port, n => n.Port, (n, v) => n with { Port = v }, "Port of PostgreSQL." },
            { "agent", Address, n => n.Agent, (n, v) => n with { Agent = v },
                "Address of the agent's gRPC API, usually with port 8432.", Fallback.None },
            { "http", Address, n => n.Http, (n, v) => n with { Http = v },
                "Address of the agent's HTTP endpoints for health and metrics, usually with port 8433.", Fallback.None },
            { "status", OptionalAddress, n => n.Status, (n, v) => n with { Status = v },
                "Address at which the agent answers the health checks of load balancers with only a status, without TLS or a client "
                    + "certificate. While another program such as Patroni has the port, the agent waits for it. Empty disables it." },
            { "pgcm", OptionalAddress, n => n.Pgcm, (n, v) => n with { Pgcm = v },
                "Address at which the agent also serves the API of pgsql-cluster-manager, without TLS or authentication. Empty "
                    + "disables it." },
            { "data_directory", OptionalPath, n => n.DataDirectory, (n, v) => n with { DataDirectory = v },
                "PostgreSQL data directory. The node's agent requires it, unless the Pacemaker resource defines it." },
            { "wal_directory", OptionalPath, n => n.WalDirectory, (n, v) => n with { WalDirectory = v },
                "Directory for the WAL, usually on its own volume. A new data directory gets a link pg_wal to it. Empty to keep the "
                    + "WAL in the data directory, or wherever an existing link points." },
            { "config_file", OptionalPath, n => n.ConfigFile, (n, v) => n with { ConfigFile = v },
                "Path of postgresql.conf. Empty to use the file of the last start, the one in the data directory, or that of the "
                    + "Debian cluster." },
            { "log_file", OptionalPath, n => n.LogFile, (n, v) => n with { LogFile = v },
                "File that receives the output of PostgreSQL when the agent starts it. Empty for a file in /var/log/postgresql "
                    + "or, if that is not writable, next to the data directory." },
            { "site", SiteConfig.NameKind, n => n.Site, (n, v) => n with { Site = v },
                "Site of the node. The primary leaves its site only on an operator's command, and no commit waits for the other site." },
            { "failure_domain", Text, n => n.FailureDomain, (n, v) => n with { FailureDomain = v },
                "Rack or zone of the node. Nodes in the same failure domain are assumed to fail together." },
            { "weight", Integer("number", int.MinValue, int.MaxValue), n => n.Weight, (n, v) => n with { Weight = v },
                "Priority among otherwise equal nodes, for promotion and for replication roles. The higher weight is preferred." },
            { "no_failover", TrueOrFalse, n => n.NoFailover, (n, v) => n with { NoFailover = v }, "Never promote this node." },
            { "no_sync", TrueOrFalse, n => n.NoSync, (n, v) => n with { NoSync = v },
                "Never make this node a synchronous standby. It has no effect if synchronous.mode is manual." },
            { "sync_priority", Integer("number", 0, int.MaxValue), n => n.SyncPriority, (n, v) => n with { SyncPriority = v },
                "Priority as a synchronous standby. A node is listed only while too few nodes with a higher priority are available." },
            { "replicate_from", NodeNames, n => n.ReplicateFrom, (n, v) => n with { ReplicateFrom = v },
                "Nodes to stream from instead of the primary, in order of preference. The node streams from the primary while none "
                + "of them is healthy. It is never a synchronous standby." },
            { "clone_from", TrueOrFalse, n => n.CloneFrom, (n, v) => n with { CloneFrom = v },
                "Take base backups for other nodes from this node, while it is a healthy standby." },
            { "no_load_balance", TrueOrFalse, n => n.NoLoadBalance, (n, v) => n with { NoLoadBalance = v },
                "Send no reads to this node while it is a standby." },
            { "tags", Tags, n => n.Tags, (n, v) => n with { Tags = v }, "Labels for the tag_ filters of the HTTP health endpoints." },
        },
        new TableArraySection<PoolerConfig>("poolers",
            "One PgBouncer and its controller, the agent or proxy that pauses and resumes it.",
            NewPooler, c => c.Poolers, (c, v) => c with { Poolers = v })
        {
            { "name", Name, p => p.Name, (p, v) => p with { Name = v }, "Name of the pooler.", Fallback.None },
            { "host", Host, p => p.Host, (p, v) => p with { Host = v }, "Host name or IP address that clients connect to.", Fallback.None },
            { "port", Port, p => p.Port, (p, v) => p with { Port = v }, "Port that clients connect to." },
            { "node", Text, p => p.Node, (p, v) => p with { Node = v },
                "Name of the node on whose host the pooler runs. Empty for a pooler on an application host." },
            { "site", SiteConfig.OptionalNameKind, p => p.Site, (p, v) => p with { Site = v },
                "Site of a pooler on an application host. Empty for neither site." },
            { "keeper", Address, p => p.Keeper, (p, v) => p with { Keeper = v },
                "gRPC address of the pooler's controller: the node's agent, or the proxy on an application host.",
                Fallback.From("nodes.agent of poolers.node") },
            { "http", OptionalAddress, p => p.Http, (p, v) => p with { Http = v },
                "Address at which the pooler's proxy serves /metrics. Empty disables it." },
            { "status", OptionalAddress, p => p.Status, (p, v) => p with { Status = v },
                "Address at which the proxy of a pooler on an application host answers /pooler, like nodes.status. Empty disables it." },
            { "user", NonEmptyText, p => p.User, (p, v) => p with { User = v },
                "User for the PgBouncer admin console. It must be listed in admin_users." },
            { "password_file", OptionalPath, p => p.PasswordFile, (p, v) => p with { PasswordFile = v },
                "File that contains the password of poolers.user." },
            { "database", NonEmptyText, p => p.Database, (p, v) => p with { Database = v },
                "Database name of the PgBouncer admin console." },
            { "ca_file", OptionalPath, p => p.CaFile, (p, v) => p with { CaFile = v },
                "PEM file with the CA that signed PgBouncer's certificate. If set, the certificate is verified before a login to "
                    + "the admin console over TCP." },
            { "socket_directory", OptionalPath, p => p.SocketDirectory, (p, v) => p with { SocketDirectory = v },
                "Directory of PgBouncer's Unix socket. Empty to connect to the admin console at host and port." },
            { "config_file", RequiredPath, p => p.ConfigFile, (p, v) => p with { ConfigFile = v },
                "PgBouncer configuration file. It is generated from poolers.template_file and overwritten." },
            { "template_file", RequiredPath, p => p.TemplateFile, (p, v) => p with { TemplateFile = v },
                "Template from which poolers.config_file is generated." },
        },
        WitnessConfig.Section(),
        SiteConfig.Section(),
        NotificationConfig.Section(),
    ];

    // The options that each table had in its first release. This list never grows: any other option is a comment while it has its default,
    // so a file of a newer version stops an older agent only if it turns on something that this agent cannot do.
    static readonly Dictionary<string, string> Original = new(StringComparer.Ordinal)
    {
        ["cluster"] = "name manager",
        ["etcd"] = "endpoints namespace user password_file ca_file cert_file key_file timeout dial_timeout keep_alive_time "
            + "keep_alive_timeout primary_key",
        ["tls"] = "ca_file cert_file key_file",
        ["postgres"] = "bin_directory user database password_file replication_user connect_timeout",
        ["agent"] = "probe_interval state_ttl handover_on_stop handoff_directory drain_timeout key_retry_interval",
        ["proxy"] = "poll_interval get_timeout retry_interval pooler_timeout",
        ["leader"] = "ttl failsafe watchdog watchdog_device",
        ["rejoin"] = "rewind base_backup keep_copy slots slot_wal_limit",
        ["failover"] = "mode primary_crash restart_timeout health_check_timeout lock_timeout lock_ttl pause_timeout pause_expiry "
            + "resume_timeout migrate_timeout undo_timeout follow_timeout max_lag blocker_age max_archive_backlog",
        ["health"] = "interval probe_timeout failover_timeout observer_timeout quorum",
        ["synchronous"] = "mode standbys method max_lag",
        ["roles"] = "voters standbys adjustment_interval hook hook_timeout",
        ["pacemaker"] = "resource poll_interval query_timeout command_timeout primary_xpath synchronous_xpath clear_lock_file",
        ["nodes"] = "name host port agent http pgcm data_directory log_file failure_domain weight no_failover",
        ["poolers"] = "name host port node keeper user password_file database socket_directory config_file template_file",
        ["witnesses"] = "name host",
        ["notifications"] = "name type events nodes only_problems timeout url_file command server starttls from to user password_file",
    };

    /// <summary>Every option, in the order they are rendered.</summary>
    public static IReadOnlyList<ConfigOption> Options { get; } = [.. Sections.SelectMany(section => section.Options)];

    /// <summary>True for an option that its table has had since the table's first release.</summary>
    public static bool IsOriginal(ConfigOption option) => Original.GetValueOrDefault(option.Section, "").Split(' ').Contains(option.Name);
}
