namespace PgCluster.Engine.Leadership;

/// <summary>The etcd lease of a previous agent process, which this one cannot renew.</summary>
internal sealed record ExpiredLease(long RenewedAt) : IStoreLease
{
    public long Id => 0;

    public TimeSpan TimeToLive => TimeSpan.Zero;

    public CancellationToken Lost => new(canceled: true);

    public ValueTask AbandonAsync() => ValueTask.CompletedTask;

    public ValueTask DisposeAsync() => ValueTask.CompletedTask;
}
