namespace PgCluster;

/// <summary>
/// Counts acknowledged commits in time slices. The slices widen during a long measurement, so that it needs at most a megabyte.
/// </summary>
internal sealed class CommitSeries(DateTimeOffset startedAt)
{
    private const int MostSlices = 1 << 18;

    private List<int> _counts = [];

    public DateTimeOffset StartedAt => startedAt;

    public double SliceSeconds { get; private set; } = 0.005;

    public IReadOnlyList<int> Counts => _counts;

    public void Add(double seconds)
    {
        while (seconds / SliceSeconds >= MostSlices)
        {
            _counts = [.. _counts.Chunk(2).Select(pair => pair.Sum())];
            SliceSeconds *= 2;
        }

        var slice = (int)(seconds / SliceSeconds);
        while (_counts.Count <= slice)
        {
            _counts.Add(0);
        }

        _counts[slice]++;
    }
}
