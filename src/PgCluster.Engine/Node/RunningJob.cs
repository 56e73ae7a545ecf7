namespace PgCluster.Engine.Node;

/// <summary>Why a job was cancelled.</summary>
/// <param name="Why">The cause, as a clause.</param>
/// <param name="ByOperator">False when the agent cancelled it, and so decides what happens next.</param>
internal sealed record JobCancellation(string Why, bool ByOperator = false);

/// <summary>A job of <see cref="NodeJobs"/>, as its work and its callers see it.</summary>
internal sealed class RunningJob(NodeJob info) : BackgroundWork
{
    private volatile NodeJob _info = info;
    private JobCancellation? _cancellation;

    /// <summary>The job as it appears in the node's report.</summary>
    public NodeJob Info => _info;

    /// <summary>True for the start of a standby, which may replay for hours: commands do not wait for it.</summary>
    public bool AdmitsCommands { get; init; }

    /// <summary>The first request to cancel it; null when there was none.</summary>
    public JobCancellation? Cancellation => Volatile.Read(ref _cancellation);

    public void Report(CopyProgress progress) => _info = _info with { BytesDone = progress.BytesDone, BytesTotal = progress.BytesTotal };

    /// <summary>The job continues by another method, under the same id.</summary>
    public void ContinueAs(string kind) => _info = _info with { Kind = kind, BytesDone = null, BytesTotal = null };

    /// <summary>False when it was cancelled before.</summary>
    internal bool Cancel(JobCancellation cancellation)
    {
        var isFirst = Interlocked.CompareExchange(ref _cancellation, cancellation, null) is null;
        _ = CancelAsync();
        return isFirst;
    }
}
