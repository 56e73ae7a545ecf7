using PgCluster.Tests.Simulation.Postgres;

namespace PgCluster.Tests.Simulation.Cluster;

/// <summary>The safety properties: no two servers accept writes, and every primary has every acknowledged commit.</summary>
/// <param name="isSynchronous">False when an automatic failover may lose commits.</param>
internal sealed class CommitLedger(World world, IEnumerable<Server> servers, bool isSynchronous) : ICommitObserver
{
    // Acknowledged commits form one line, so the latest stands for all.
    private WalRecord? _latest;
    private WalRecord? _forgiven;
    private (Server Server, WalRecord Wal)? _opened;

    public event Action<Server>? PrimaryOpened;

    /// <summary>False while the configuration lets an automatic failover lose commits.</summary>
    public bool IsStrict { get; set; } = isSynchronous;

    /// <summary>A primary that another program has started on old data. Its commits are not the cluster's.</summary>
    public Server? Intruder { get; set; }

    /// <summary>Whether a server that lacks a commit had no way to learn of it. The guarantees list that exception.</summary>
    public Func<Server, bool> CannotKnow { get; set; } = _ => false;

    public int Commits { get; private set; }

    /// <summary>How often commits were lost, whether or not the configuration allows that.</summary>
    public int Losses { get; private set; }

    public void Opened(Server primary)
    {
        VerifyOneWriter();
        if (primary == Intruder)
        {
            return;
        }

        _opened = (primary, primary.Files.Wal);
        if (_latest is { } latest && !primary.Files.Wal.Contains(latest))
        {
            IsStrict &= !(latest.Timeline > primary.Files.Wal.Timeline && CannotKnow(primary));
            Lost(latest, $"{primary.Name} accepts writes at {primary.Files.Wal}", IsStrict);
            _latest = latest.SharedWith(primary.Files.Wal);
        }

        PrimaryOpened?.Invoke(primary);
    }

    public void Acknowledged(Server primary, WalRecord commit)
    {
        if (primary == Intruder)
        {
            return;
        }

        Commits++;
        if (_opened is var (newest, wal) && newest != primary && !wal.Contains(commit))
        {
            Lost(commit, $"{primary.Name} has acknowledged it after the promotion of {newest.Name}", isViolation: true);
        }

        _latest = _latest is null || commit.End > _latest.End ? commit : _latest;
    }

    /// <summary>Commits that a disk has lost may be missing from the primary. An agent must still not delete their last copy.</summary>
    public void Discarded(Server server, WalRecord wal, Server upstream)
    {
        if (_forgiven is { } commit && commit.Timeline == upstream.Files.Wal.Timeline && wal.Contains(commit)
            && !servers.Any(s => s.Disk.Files?.Wal.Contains(commit) == true))
        {
            Lost(commit, $"the agent of {server.Name} has deleted its last copy", IsStrict);
        }
    }

    /// <summary>A disk has lost the WAL after a position, and no record of the product covers that WAL.</summary>
    public void Forgive(Lsn after)
    {
        if (_latest?.End > after)
        {
            (_forgiven, _latest) = (_latest, _latest.UpTo(after));
        }
    }

    public void VerifyOneWriter()
    {
        if (servers.Count(s => s.AcceptsWrites) > 1)
        {
            world.Fail($"two writers: {string.Join(" and ", servers.Where(s => s.AcceptsWrites).Select(s => s.Name))} accept writes");
        }
    }

    private void Lost(WalRecord commit, string how, bool isViolation)
    {
        Losses++;
        if (isViolation)
        {
            world.Fail($"lost commit: the commit at {commit} was acknowledged, and {how}");
        }
        else
        {
            world.Trace?.Write("ledger", $"the commit at {commit} is lost, as this configuration allows");
        }
    }
}
