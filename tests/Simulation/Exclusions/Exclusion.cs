namespace PgCluster.Tests.Simulation.Oracles;

/// <summary>A case in which a check of the simulator does not apply. The class Exclusions decides when each one holds.</summary>
/// <param name="Sentence">The words of docs/explanation/guarantees.md that allow it, without the targets of their links.</param>
/// <param name="End">The time or event at which the check applies again.</param>
/// <param name="Bug">A planted bug that has the same effect just outside this case, and that a scenario must find.</param>
internal sealed record Exclusion(string Name, string Sentence, string End, string Bug)
{
    // A second writer.
    public static Exclusion FrozenAgentAndWatchdog { get; } = new(
        "frozen agent and watchdog",
        Sentence: "The agent and its software watchdog must not both be frozen while PostgreSQL runs.",
        End: "The watchdog continues, or the agent has run for 3 s.",
        Bug: "agent-relies-on-its-watchdog");

    public static Exclusion UnenforcedStandbyLease { get; } = new(
        "unenforced standby lease",
        Sentence: "The software watchdog must not be frozen at the moment when a standby lease expires.",
        End: "The watchdog continues, or its deadline for the leader lease has passed.",
        Bug: "agent-relies-on-its-watchdog");

    public static Exclusion DeclaredDown { get; } = new(
        "primary declared down",
        Sentence: "Before a forced failover or a restore, you must make sure that an unreachable primary is really down.",
        End: "That postmaster exits, or its agent has reached etcd for 10 s.",
        Bug: "forced-failover-ignores-a-witness");

    public static Exclusion StartedBeforeItsLease { get; } = new(
        "primary started before its lease",
        Sentence: "Before you start a primary by hand, make sure that no other one runs, because it accepts writes before its agent "
            + "has acquired the lease again.",
        End: "A node acquires the lease, or 10 s have passed.",
        Bug: "old-primary-not-marked");

    public static Exclusion StartedByAnotherProgram { get; } = new(
        "primary started by another program",
        Sentence: "No other program may start a former primary or promote a standby. Such a server accepts writes until its agent "
            + "notices it at the next probe, and stops it.",
        End: "That postmaster exits, or its agent has run for 3 s.",
        Bug: "primary-keeps-running-with-an-old-disk");

    public static Exclusion ReplacedSite { get; } = new(
        "replaced site behind a cut link",
        Sentence: "If the old site is in fact still running, it keeps accepting writes until 10 s after the link has returned.",
        End: "The link has been back for 10 s.",
        Bug: "newer-etcd-ignored");

    // Lost commits.
    public static Exclusion CommitsOfAnUnfencedPrimary { get; } = new(
        "commits of an unfenced primary",
        Sentence: "That happens in two cases: you have forced a failover to the other site and a standby remains at the old one, or a "
            + "standby's disk was restored to a state from before the failover.",
        End: "The primary is no longer excused as a second writer.",
        Bug: "voter-does-not-detach");

    public static Exclusion AcceptedLoss { get; } = new(
        "accepted loss",
        Sentence: "A forced failover that could lose one requires `-AllowDataLoss`, which covers only that failover.",
        End: "The next primary accepts writes.",
        Bug: "quorum-one-vote-too-small");

    public static Exclusion RequestedDiscard { get; } = new(
        "restore or rollback",
        Sentence: "A restore discards the commits after its target, and the rollback of a major upgrade discards those since the "
            + "upgrade.",
        End: "The first primary with the older data accepts writes.",
        Bug: "quorum-one-vote-too-small");

    public static Exclusion AsynchronousLoss { get; } = new(
        "asynchronous loss",
        Sentence: "so later commits can be lost as well. That position is at most `agent.probe_interval` old. If the primary could not"
            + " write to etcd, it can be up to `leader.ttl` old.",
        End: "It covers failover.max_data_loss and that time, in each automatic failover.",
        Bug: "max-data-loss-ignored");

    public static Exclusion LocalCommits { get; } = new(
        "local commits",
        Sentence: "`synchronous_commit` is `off`, `local` or `remote_write` for the server, a database or a SQL role.",
        End: "The setting is changed back. A crash must lose no commit even before.",
        Bug: "local-commits-ignored");

    public static Exclusion UnrecordedWal { get; } = new(
        "unrecorded WAL",
        Sentence: "**The primary's disk loses its last second of WAL** in a crash, which is too recent to be recorded in etcd. At the "
            + "same time, the nodes of its site that have this WAL do not respond.",
        End: "A node with that WAL has responded for 15 s, or the cluster is healthy.",
        Bug: "primary-starts-with-an-old-disk");

    public static Exclusion ForgottenFailover { get; } = new(
        "forgotten failover",
        Sentence: "**etcd is restored from a snapshot that is older than a failover**, and the old primary's agent was down or cut off"
            + " during both the failover and the restore. If that agent cannot reach any node on the new timeline",
        End: "That agent reaches such a node, or the cluster is healthy.",
        Bug: "restore-of-etcd-ignored");

    // A move between sites.
    public static Exclusion RequestedMove { get; } = new(
        "requested move",
        Sentence: "the primary changes its site only if you run a failover to the other site, or restore a backup on a node there.",
        End: "The operation has moved the lease once, or is no longer the current one.",
        Bug: "move-without-a-site");

    public static Exclusion ForgottenMove { get; } = new(
        "forgotten move",
        Sentence: "if you restore etcd from a snapshot that is older than such a change, a node of either site can become the primary.",
        End: "The cluster is healthy.",
        Bug: "remote-site-elected");

    // Downtime and progress.
    public static Exclusion NoNodeToSpare { get; } = new(
        "no node to spare",
        Sentence: "The times do not apply in three cases: the hosts' `cluster.toml` files differ, no standby can be promoted, or a "
            + "failover would leave too few standbys for mode `protection` or `manual`.",
        End: "The primary moves to a site that can spare a node. Recovery after the faults is always checked.",
        Bug: "hung-primary-kept");

    public static Exclusion OnlyStandby { get; } = new(
        "only standby",
        Sentence: "If the primary's site has only two nodes, writes stop for up to 10 s longer, until the remaining node begins to "
            + "commit without a standby.",
        End: "10 s after the limit for three nodes.",
        Bug: "hung-primary-kept");

    public static Exclusion FirstList { get; } = new(
        "FIRST list",
        Sentence: "`wal_sender_timeout` with a `FIRST` list in mode `manual`",
        End: "One and a half times wal_sender_timeout.",
        Bug: "lost-standby-stays-listed");

    public static Exclusion RewoundStandby { get; } = new(
        "rewound standby",
        Sentence: "Its agent rewinds it, and commits that need this standby wait until then.",
        End: "4 s, the longest simulated rewind.",
        Bug: "hung-primary-kept");

    public static Exclusion LeaderHasTheOnlyCopy { get; } = new(
        "leader has the only copy",
        Sentence: "The primary commits alone. No standby is promoted until one has caught up.",
        End: "The leader's faults end.",
        Bug: "hung-primary-kept");

    public static Exclusion StandbysAreTooFarBehind { get; } = new(
        "standbys are too far behind",
        Sentence: "a standby is not promoted if it lags by more than `failover.max_data_loss` (16 MiB of WAL by default).",
        End: "The leader's faults end.",
        Bug: "hung-primary-kept");

    public static Exclusion IgnoredReload { get; } = new(
        "ignored reload",
        Sentence: "The agent then cannot change `synchronous_standby_names` to replace a lost standby, and commits that need that "
            + "standby wait until you correct the file.",
        End: "The file is corrected, or the standby returns.",
        Bug: "lost-standby-stays-listed");

    public static Exclusion EtcdBehindTheLink { get; } = new(
        "etcd behind the link",
        Sentence: "If the link between the sites fails before they have moved, the new primary stops.",
        End: "The link returns.",
        Bug: "election-needs-the-link");

    public static Exclusion OperatorAfterLostState { get; } = new(
        "operator after lost state",
        Sentence: "The agents may then need your help: `Get-PgClusterHistory` says whether to force a failover or to run "
            + "`Repair-PgClusterNode`.",
        End: "The operator has done that. The cluster must then recover, unless no standby is left.",
        Bug: "timeline-used-twice");

    public static Exclusion SecondLossOfState { get; } = new(
        "second loss of state",
        Sentence: "Two such losses at once, or one during a major upgrade, are not covered.",
        End: "The cluster is healthy.",
        Bug: "standby-with-an-old-disk-votes");

    public static Exclusion SharedAddress { get; } = new(
        "shared address",
        Sentence: "In a network partition, that lasts until their agents reach each other. If an agent is frozen or dead, it lasts 10 "
            + "s.",
        End: "Both agents have run for 3 s, or the address has had 3 s to expire.",
        Bug: "replaced-holder-keeps-the-address");

    public static IEnumerable<Exclusion> All => typeof(Exclusion).GetProperties()
        .Where(property => property.PropertyType == typeof(Exclusion)).Select(property => (Exclusion)property.GetValue(null)!);
}
