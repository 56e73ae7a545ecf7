namespace PgCluster.Engine.Features.Notifications;

/// <summary>One receiver's figures in this process, for the metrics.</summary>
internal sealed class NotificationCounts(string receiver)
{
    private long _dropped;
    private volatile int _pending;

    public string Receiver => receiver;

    /// <summary>Events that wait for delivery.</summary>
    public int Pending { get => _pending; set => _pending = value; }

    /// <summary>Events that this agent has given up, for all recipients or for some.</summary>
    public long Dropped => Interlocked.Read(ref _dropped);

    public void AddDropped() => Interlocked.Increment(ref _dropped);
}
