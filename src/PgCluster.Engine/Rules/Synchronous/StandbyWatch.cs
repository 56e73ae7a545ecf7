using PgCluster.Engine.Configuration;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Rules;

/// <summary>How long each standby has been well, or away, as the leader's looks at its own server tell.</summary>
/// <remarks>
/// Away: it does not stream, or it streams and has flushed nothing for <see cref="SynchronousPolicyRule.Settled"/> although there was WAL,
/// or the observers miss it.
/// </remarks>
internal sealed class StandbyWatch(
    NodeConfig self, ClusterConfig config, Func<string, bool?> isHealthy, Func<string, bool> isSuspended, Func<string, bool> isVoter,
    Func<bool> isCutOff, TimeProvider time)
{
    private readonly Dictionary<string, Track> _tracks = new(StringComparer.Ordinal);

    /// <summary>Forgets everything: another term begins, or the server comes back.</summary>
    public void Clear() => _tracks.Clear();

    /// <summary>One look.</summary>
    public IReadOnlyList<SynchronousStandby> Look(PostgresStatus server)
    {
        var now = time.GetTimestamp();
        return [.. config.Nodes.Where(n => n.Name != self.Name).Select(n => Judge(n, server, now))];
    }

    private SynchronousStandby Judge(NodeConfig node, PostgresStatus server, long now)
    {
        if (!_tracks.TryGetValue(node.Name, out var track))
        {
            _tracks[node.Name] = track = new Track();
        }

        var flushed = server.Standbys.Where(s => s.Name == node.Name && s.State == "streaming").Max(s => s.FlushLsn);
        if (flushed != track.Flushed || flushed >= server.Lsn || track.MovedAt is null)
        {
            track.MovedAt = now;
        }

        track.Flushed = flushed;
        var stalled = time.GetElapsedTime(track.MovedAt.Value, now) >= SynchronousPolicyRule.Settled;
        var isHere = flushed is not null && !stalled && isHealthy(node.Name) != false;
        var isWell = isHere && server.Lsn is { } written && flushed!.Value.BytesBehind(written) <= config.Synchronous.MaxLag;
        track.WasHere |= isHere;
        track.GoneSince = isHere ? null : track.GoneSince ?? (flushed is not null && stalled ? track.MovedAt : now);
        track.WellSince = isWell ? track.WellSince ?? now : null;
        return new SynchronousStandby(
            node.Name, node.FailureDomain, node.Weight, !node.NoFailover, Since(track.WellSince), Since(track.GoneSince), Absence(track))
        {
            IsSuspended = isSuspended(node.Name),
            IsVoter = isVoter(node.Name),
        };

        TimeSpan? Since(long? then) => then is { } t ? time.GetElapsedTime(t, now) : null;
    }

    /// <summary>
    /// A new leader's standbys need a while to find it. A leader that is cut off keeps its standbys until the observers have replaced it:
    /// once it has acknowledged a commit alone, no standby can be elected.
    /// </summary>
    private TimeSpan Absence(Track track) =>
        track.GoneSince is not null && isCutOff() ? config.Health.FailoverTimeout * 2
        : track.WasHere ? config.Agent.ProbeInterval * 2
        : config.Failover.FollowTimeout / 3;

    private sealed class Track
    {
        public Lsn? Flushed { get; set; }

        public long? MovedAt { get; set; }

        public long? WellSince { get; set; }

        public long? GoneSince { get; set; }

        public bool WasHere { get; set; }
    }
}
