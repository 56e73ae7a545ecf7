namespace PgCluster.Engine.Features.Sites;

/// <summary>Measures the remote site's lag from the probes of the primary, which need no response through the link.</summary>
/// <param name="timeout">How long a WAL sender may confirm nothing. It outlives a cut link by wal_sender_timeout.</param>
internal sealed class LinkMeter(IReadOnlyList<NodeConfig> remote, TimeSpan timeout)
{
    // The samples thin out as the lag grows, so that a long outage needs little memory.
    private const int Resolution = 100;

    private readonly List<(Lsn Position, TimeSpan At)> _unconfirmed = [];
    private (Lsn? Position, TimeSpan At) _confirmed;

    public SiteLink Measure(PostgresStatus primary, TimeSpan now)
    {
        var streamed = primary.Standbys.Where(standby => remote.Any(node => node.Name == standby.Name)).Max(standby => standby.FlushLsn);
        var retained = primary.Slots.Where(slot => remote.Any(node => SlotName.Of(node.Name) == slot.Name)).Max(slot => slot.RestartLsn);
        var (confirmed, flushed) = (streamed ?? _confirmed.Position ?? retained, primary.FlushLsn ?? primary.Lsn ?? Lsn.Zero);
        _confirmed = confirmed != _confirmed.Position || confirmed >= flushed ? (confirmed, now) : _confirmed;
        if (_unconfirmed is not [.., var last] || now - last.At >= (now - _unconfirmed[0].At) / Resolution)
        {
            _unconfirmed.Add((flushed, now));
        }

        _unconfirmed.RemoveAll(sample => sample.Position <= confirmed);
        return new(
            remote[0].Site, streamed is not null && now - _confirmed.At < timeout, confirmed?.BytesBehind(flushed),
            _unconfirmed is [var oldest, ..] ? Math.Round((now - oldest.At).TotalSeconds, 1) : 0);
    }
}
