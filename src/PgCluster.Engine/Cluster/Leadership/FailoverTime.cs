using System.Text.Json.Serialization;

namespace PgCluster.Engine.Cluster;

/// <summary>How long the leader's host can be silent before the standbys replace it.</summary>
/// <param name="Cause">One of the constants of this class. It is a string, because a later version may have more.</param>
/// <param name="Why">The cause in words.</param>
internal sealed record FailoverTime(double Seconds, string Cause, string Why)
{
    /// <summary>The standby lease has its configured length.</summary>
    public const string StandbyLease = "standby_lease";

    /// <summary>The standby lease is longer because of observed silences.</summary>
    public const string Lengthened = "lengthened";

    /// <summary>The observed silences are too long for a standby lease.</summary>
    public const string Silences = "silences";

    /// <summary>A recent failover has replaced a leader that was only silent.</summary>
    public const string FalseAlarm = "false_alarm";

    /// <summary>A failover would leave too few standbys for synchronous replication.</summary>
    public const string Redundancy = "redundancy";

    /// <summary>The leader has no standby lease for another reason.</summary>
    public const string LeaderTtl = "leader_ttl";

    [JsonIgnore]
    public TimeSpan Length => TimeSpan.FromSeconds(Seconds);

    [JsonIgnore]
    public bool UsesStandbyLease => Cause is StandbyLease or Lengthened;
}
