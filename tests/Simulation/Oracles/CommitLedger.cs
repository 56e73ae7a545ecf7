using PgCluster.Engine.Features.MajorUpgrade;
using PgCluster.Tests.Simulation.Cluster;
using PgCluster.Tests.Simulation.Postgres;

namespace PgCluster.Tests.Simulation.Oracles;

/// <summary>Every primary has every acknowledged commit, except those that docs/explanation/guarantees.md allows it to lack.</summary>
internal sealed class CommitLedger(SimulatedCluster cluster) : ICommitObserver
{
    // The commits that have not been lost, in the order of their WAL.
    private readonly List<Entry> _commits = [];
    private Entry? _forgiven;
    private (Server Server, WalRecord Wal)? _opened;

    public event Action<Server>? PrimaryOpened;

    public event Action<Server, WalRecord>? CommitAcknowledged;

    /// <summary>A primary that another program has started on old data. Its commits are not the cluster's.</summary>
    public Server? Intruder { get; set; }

    /// <summary>The servers of a site that runs on behind a cut link after a forced move. Their commits are not the cluster's.</summary>
    public List<Server> Abandoned { get; } = [];

    /// <summary>The primaries that an operator has declared to be down while their watchdog was disarmed.</summary>
    public HashSet<Postmaster?> Waived { get; } = [];

    /// <summary>True from a failover with -AllowDataLoss until a primary accepts writes, which need not be its target.</summary>
    public bool IsLossAccepted { get; set; }

    public int Commits { get; private set; }

    public WalRecord? Latest => _commits.LastOrDefault()?.Commit;

    public TimeSpan LatestAt { get; private set; }

    /// <summary>
    /// The commits that failover.max_data_loss does not count: those of one probe interval, and of the round after it. If the leader could
    /// not record its position in etcd, also those of one lease.
    /// </summary>
    private TimeSpan Unrecorded => cluster.Config.Agent.ProbeInterval * 2 is var rounds
        && cluster.Records.Predecessor is var (last, at) && at < LatestAt - rounds
        ? rounds + cluster[last.Node].Configs.Max(config => config.Leader.Ttl)
        : rounds;

    public void Opened(Server primary)
    {
        // A replaced primary whose watchdog is stalled can complete a crash recovery. It still must not acknowledge a commit.
        if (primary == Intruder || Abandoned.Contains(primary)
            || (cluster[primary.Name].Guard.HasMissedDeadline && primary.Files.Wal.Timeline < _opened?.Wal.Timeline))
        {
            return;
        }

        var (wal, restored) = (primary.Files.Wal, cluster.Records.Restore?.Timeline);
        if (Math.Max(wal.Timeline, _opened?.Wal.Timeline ?? 0) >= restored && !wal.Contains(cluster.Repository.LastRestored!))
        {
            cluster.World.Fail($"{primary.Name} accepts writes with data from before the restore");
        }

        var upgrade = cluster.Records.Upgrade;
        if (upgrade is not null && wal.System.Identifier != upgrade.Identifier)
        {
            cluster.World.Fail($"{primary.Name} accepts writes with version {wal.System.Major}, which is not the cluster's");
        }

        // Only an operator's rollback may discard the commits of the new version.
        _commits.RemoveAll(c => upgrade is { Phase: UpgradePhases.RolledBack } && upgrade.Node == upgrade.RollbackNode
            && c.Commit.System.Identifier == upgrade.Cutover!.Data.SystemIdentifier);
        var kept = Latest?.SharedWith(wal).End;
        if (_commits.FindAll(c => c.Commit.End > kept && !(c.Commit.Timeline < restored && wal.Timeline >= restored)) is [_, ..] lost)
        {
            Judge(primary, lost);
        }

        _commits.RemoveAll(c => c.Commit.End > kept);
        (_opened, IsLossAccepted) = ((primary, wal), false);
        PrimaryOpened?.Invoke(primary);
    }

    public void Acknowledged(Server primary, WalRecord commit)
    {
        // A forced move cannot detach the synchronous standbys of an isolated site.
        var isUnfenced = Waived.Contains(primary.Postmaster) || cluster[primary.Name].Guard.HasMissedDeadline;
        if (primary == Intruder || Abandoned.Contains(primary)
            || (isUnfenced && cluster.Config.AreApart(primary.Name, cluster.LastLeader?.Node)))
        {
            return;
        }

        (Commits, LatestAt) = (Commits + 1, cluster.World.Now);
        if (_opened is var (newest, wal) && newest != primary && !wal.Contains(commit))
        {
            Lost(commit, $"{primary.Name} has acknowledged it after the promotion of {newest.Name}");
        }
        else if (!(commit.End <= Latest?.End))
        {
            var hasNoList = cluster.Setup.ListOnPrimaryOnly && primary.Postmaster!.Configuration.SynchronousStandbyNames == "";
            _commits.Add(new(commit, LatestAt, cluster.Setup.IsSynchronous && !hasNoList));
            CommitAcknowledged?.Invoke(primary, commit);
        }
    }

    /// <summary>Commits that a disk has lost may be missing from the primary. An agent must still not delete their last copy.</summary>
    public void Discarded(Server server, WalRecord wal, Server upstream)
    {
        if (_forgiven is { IsGuaranteed: true, Commit: var commit } && commit.Timeline == upstream.Files.Wal.Timeline
            && wal.Contains(commit) && !cluster.Nodes.Any(n => n.Server.Disk.Files?.Wal.Contains(commit) == true))
        {
            Lost(commit, $"the agent of {server.Name} has deleted its last copy");
        }
    }

    /// <summary>A disk has lost the WAL after a position, and no record of the product covers that WAL.</summary>
    public void Forgive(Lsn after)
    {
        _forgiven = Latest?.End > after ? _commits[^1] : _forgiven;
        _commits.RemoveAll(c => c.Commit.End > after);
    }

    /// <summary>An operator has ordered a base backup, which may delete the last copy of such WAL.</summary>
    public void AllowDiscard() => _forgiven = null;

    private void Judge(Server primary, List<Entry> lost)
    {
        var (wal, records) = (primary.Files.Wal, cluster.Records);
        var operation = records.Decision is { State: DecisionState.Promoted } decision && decision.Target == primary.Name
            && wal.Timeline != _opened?.Wal.Timeline && records.Operations.Contains(decision.Id) ? decision.Id : null;
        cluster.World.Trace?.Write("ledger", $"{primary.Name} lacks {lost.Count} commits, up to {lost[^1].Commit}");
        if (cluster.Operator.Forced.GetValueOrDefault(operation ?? "") is { AllowDataLoss: true } || IsLossAccepted
            || (lost[^1].Commit.Timeline > wal.Timeline && HasNoWitness(primary)))
        {
            return;
        }

        if (lost.FindLast(c => c.IsGuaranteed || operation is not null) is { } guaranteed)
        {
            Lost(guaranteed.Commit, $"{primary.Name} accepts writes at {wal}");
        }
        else if (lost.Count(c => c.At < LatestAt - Unrecorded) * WalRecord.Size is var bytes
            && bytes > cluster.Config.Failover.DataLossLimit)
        {
            cluster.World.Fail($"{Violation.ExcessiveLoss}: {primary.Name} lacks {bytes} bytes, more than failover.max_data_loss");
        }
    }

    /// <summary>etcd has forgotten a failover, and the server's agent has noticed nothing and reaches no node that knows of it.</summary>
    private bool HasNoWitness(Server server) =>
        cluster.Records.RestoreForgotPolicy && cluster[server.Name].Agent?.HasSeenForgottenRevision != true
        && cluster.Nodes.Where(n => n.Server.Disk.Files?.Wal.Timeline > server.Files.Wal.Timeline).All(n =>
            n.Agent?.Process.IsRunning != true
            || !cluster.World.Network.Connects(server.Host, n.Host) || cluster.World.Network.IsBlocked(server.Host, n.Host));

    private void Lost(WalRecord commit, string how) =>
        cluster.World.Fail($"{Violation.LostCommit}: the commit at {commit} was acknowledged, and {how}");

    /// <param name="IsGuaranteed">False if the configuration lets an automatic failover lose it.</param>
    private sealed record Entry(WalRecord Commit, TimeSpan At, bool IsGuaranteed);
}
