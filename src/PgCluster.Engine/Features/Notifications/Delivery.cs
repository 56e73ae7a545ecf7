namespace PgCluster.Engine.Features.Notifications;

/// <summary>Sends a message to its receiver.</summary>
internal interface INotificationSender
{
    /// <summary>Makes one attempt, within the receiver's timeout.</summary>
    Task<Delivery> SendAsync(NotificationConfig receiver, ClusterEvent happened, CancellationToken cancellationToken);
}

/// <summary>How an attempt ended.</summary>
internal enum DeliveryStatus
{
    Delivered,

    /// <summary>Some recipients have the message.</summary>
    Partial,

    /// <summary>The receiver refuses this message permanently, from any agent.</summary>
    Rejected,

    /// <summary>The receiver refuses this agent's address or login permanently. Another agent's files may be correct.</summary>
    Denied,

    /// <summary>The message was not delivered, and a later attempt may succeed.</summary>
    Temporary,

    /// <summary>The message was sent, but not confirmed. Another attempt may deliver it twice.</summary>
    Unknown,
}

/// <summary>The result of one attempt.</summary>
/// <param name="Error">What failed, without a secret; null when the message was delivered.</param>
internal sealed record Delivery(DeliveryStatus Status, string? Error)
{
    public static Delivery Done { get; } = new(DeliveryStatus.Delivered, null);

    /// <summary>How long the receiver wants no further request; null when it did not say.</summary>
    public TimeSpan? RetryAfter { get; init; }

    /// <summary>After a partial delivery, the recipients that were refused only temporarily.</summary>
    public IReadOnlyList<string> Deferred { get; init; } = [];
}
