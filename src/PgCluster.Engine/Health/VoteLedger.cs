namespace PgCluster.Engine.Health;

/// <summary>
/// The observers' reports as one reader has them, each with the moment at which this reader first had that revision of it. Safe for any
/// number of threads.
/// </summary>
internal sealed class VoteLedger(TimeProvider time)
{
    private readonly Lock _sync = new();
    private readonly Dictionary<string, Row> _rows = new(StringComparer.Ordinal);
    private long _listed;

    /// <summary>Takes over what a list found; a report that is known already keeps its moment.</summary>
    public void Replace(StoreRange range)
    {
        lock (_sync)
        {
            if (range.Revision < _listed || _rows.Values.Any(row => row.Revision > range.Revision))
            {
                // The store has gone back in time.
                _rows.Clear();
            }

            _listed = range.Revision;
            foreach (var gone in _rows.Keys.Except(range.Entries.Select(e => e.Key), StringComparer.Ordinal).ToArray())
            {
                _rows.Remove(gone);
            }

            foreach (var entry in range.Entries)
            {
                Put(entry, written: _rows.ContainsKey(entry.Key));
            }
        }
    }

    /// <summary>Takes over a change unless the last list was made after it; false for a gap, after which a list is needed.</summary>
    public bool Apply(StoreEvent change)
    {
        lock (_sync)
        {
            switch (change)
            {
                case StoreEvent.Put or StoreEvent.Delete when change.Revision <= _listed:
                    return true;
                case StoreEvent.Put put:
                    Put(put.Entry, written: true);
                    return true;
                case StoreEvent.Delete delete:
                    _rows.Remove(delete.Key);
                    return true;
                default:
                    return false;
            }
        }
    }

    /// <summary>Every report with its age.</summary>
    public IReadOnlyList<ObserverView> Views()
    {
        lock (_sync)
        {
            return [.. _rows.Values.Select(r => new ObserverView(r.Report, time.GetElapsedTime(r.SeenAt)))];
        }
    }

    /// <summary>
    /// Every report with its age, for a reader that does not stay to see whether it is written again: one that was found and not written
    /// since may be as old as its writer's wall clock says.
    /// </summary>
    public IReadOnlyList<ObserverView> ViewsInDoubt()
    {
        lock (_sync)
        {
            return [.. _rows.Values.Select(r =>
            {
                var seen = time.GetElapsedTime(r.SeenAt);
                var written = time.GetUtcNow() - r.Report.WrittenAt;
                return new ObserverView(r.Report, r.Written || written < seen ? seen : written);
            })];
        }
    }

    /// <summary>True when every report was written while this reader looked.</summary>
    public bool AllWritten
    {
        get
        {
            lock (_sync)
            {
                return _rows.Values.All(r => r.Written);
            }
        }
    }

    private void Put(StoreEntry entry, bool written)
    {
        if (_rows.TryGetValue(entry.Key, out var known) && known.Revision >= entry.ModRevision)
        {
            return;
        }

        // The key is whose word it is: a report that names somebody else would give one observer two votes.
        if (HealthReport.FromJson(entry.Value) is { } report && StoreKeys.Health + report.Observer == entry.Key)
        {
            _rows[entry.Key] = new Row(report, entry.ModRevision, time.GetTimestamp(), written);
        }
        else
        {
            _rows.Remove(entry.Key);
        }
    }

    private sealed record Row(HealthReport Report, long Revision, long SeenAt, bool Written);
}

/// <summary>A report as a reader has it.</summary>
/// <param name="Report">What the observer wrote.</param>
/// <param name="SinceSeen">How long the reader has had it, by its own monotonic clock: added to every age in it.</param>
internal sealed record ObserverView(HealthReport Report, TimeSpan SinceSeen)
{
    /// <summary>The observer's name.</summary>
    public string Observer => Report.Observer;

    /// <summary>How long ago it last looked at any node; null when it never did.</summary>
    public TimeSpan? AttemptAge => Report.Votes.Count == 0 ? null : Report.Votes.Min(AttemptAgeOf);

    /// <summary>How long ago it looked at that node.</summary>
    public TimeSpan AttemptAgeOf(HealthVote vote) => TimeSpan.FromMilliseconds(vote.AttemptAgeMs) + SinceSeen;

    /// <summary>How long ago it saw that node well; null when it never did.</summary>
    public TimeSpan? SuccessAgeOf(HealthVote vote) => vote.SuccessAgeMs is { } age ? TimeSpan.FromMilliseconds(age) + SinceSeen : null;
}
