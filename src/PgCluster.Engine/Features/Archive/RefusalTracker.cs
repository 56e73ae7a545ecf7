namespace PgCluster.Engine.Features.Archive;

/// <summary>
/// Tells an archive_command that refuses a file because the archive has it (<c>test ! -f</c>) from one that fails for every file. The
/// archiver never passes a file that fails, so such a file is set aside. It counts as archived when it has failed again after another file
/// succeeded, and a further file succeeds after that.
/// </summary>
internal sealed class RefusalTracker
{
    private readonly Dictionary<string, Trial> _trials = new(StringComparer.Ordinal);

    /// <summary>What to do with an inherited file that is not archived yet.</summary>
    /// <param name="isQueued">False when it is set aside.</param>
    public RefusalAction Next(string file, bool isQueued, ArchiverCounters archiver)
    {
        var trial = _trials.GetValueOrDefault(file);
        if (isQueued)
        {
            if (archiver.LastFailed != file || archiver.Failed == trial?.Counters.Failed)
            {
                return RefusalAction.None;
            }

            _trials[file] = new Trial(archiver, WasRetried: false, IsConfirmed: trial is { WasRetried: true });
            return RefusalAction.SetAside;
        }

        if (trial is null || trial.WasRetried || archiver.Archived < trial.Counters.Archived)
        {
            // An earlier agent set it aside, or the statistics were reset.
            _trials.Remove(file);
            return RefusalAction.Queue;
        }

        if (archiver.Archived == trial.Counters.Archived)
        {
            return RefusalAction.None;
        }

        _trials[file] = new Trial(archiver, WasRetried: true, IsConfirmed: false);
        return trial.IsConfirmed ? RefusalAction.MarkArchived : RefusalAction.Queue;
    }

    public void Clear() => _trials.Clear();

    private sealed record Trial(ArchiverCounters Counters, bool WasRetried, bool IsConfirmed);
}

/// <summary>archived_count, failed_count and last_failed_wal of pg_stat_archiver.</summary>
internal sealed record ArchiverCounters(long Archived, long Failed, string LastFailed);

/// <summary>What <see cref="RefusalTracker"/> decides for a file.</summary>
internal enum RefusalAction
{
    None = 0,

    /// <summary>Take it out of the archiver's queue.</summary>
    SetAside,

    /// <summary>Return it to the archiver's queue.</summary>
    Queue,

    /// <summary>The archive has it.</summary>
    MarkArchived,
}
