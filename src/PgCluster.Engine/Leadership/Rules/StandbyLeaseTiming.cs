namespace PgCluster.Engine.Leadership;

/// <summary>
/// The deadlines of the standby lease. The leader counts from when it sent a request, and a standby from when it received it:
/// <code>
/// request sent        LateAfter         FreezeAfter     Length                      Patience
///     |---- serves ------->|---- serves ---->|- frozen ->| revoked if the host is lost | revoked in any case
/// </code>
/// </summary>
internal sealed record StandbyLeaseTiming(TimeSpan Length)
{
    /// <summary>The time without a late renewal before the leader relies on the lease again.</summary>
    public static readonly TimeSpan Probation = TimeSpan.FromMinutes(1);

    private static readonly TimeSpan LeastMargin = TimeSpan.FromMilliseconds(200);

    public TimeSpan RenewalInterval => Length / 8;

    /// <summary>The age at which a renewal is late. The leader then considers a withdrawal, and the standbys probe its host.</summary>
    public TimeSpan LateAfter => Length / 2;

    /// <summary>The age at which the software watchdog freezes the server. The margin covers clock drift and the freeze itself.</summary>
    public TimeSpan FreezeAfter => Length - (Length / 10 > LeastMargin ? Length / 10 : LeastMargin);

    /// <summary>The age until which an isolated leader stays frozen, so that the standbys can replace it.</summary>
    public TimeSpan IsolatedUntil => Length * 2;

    /// <summary>How long a standby waits for a leader whose host responds. That host may only be busy.</summary>
    public TimeSpan Patience => Length * 3;
}
