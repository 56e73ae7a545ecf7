namespace PgCluster.Engine.Features.VirtualAddress;

/// <summary>What an agent does with an address that follows the primary.</summary>
internal enum AddressStep
{
    /// <summary>Adds or renews the address.</summary>
    Hold,

    /// <summary>Changes nothing. An address that the host has remains until it expires.</summary>
    Wait,

    /// <summary>Removes the address until a majority of the agents, or etcd, responds again.</summary>
    Withdraw,

    /// <summary>Removes the address. Only the leader lease brings it back.</summary>
    Release,
}

/// <summary>What one agent knows when it decides about an address that follows the primary.</summary>
/// <param name="Server">The last probe; null before the first.</param>
internal sealed record PrimaryAddressFacts(string Self, PostgresStatus? Server)
{
    /// <summary>The timeline of this node's leader lease; null if it has none.</summary>
    public int? LeaderTimeline { get; init; }

    /// <summary>True if the leader has stopped its server for a planned failover.</summary>
    public bool Yields { get; init; }

    /// <summary>True if the host has had the address, even under a former agent, and no release has followed.</summary>
    public bool HadAddress { get; init; }

    /// <summary>The recent status of the site's other nodes.</summary>
    public IReadOnlyCollection<AddressStatus> Others { get; init; } = [];

    /// <summary>True if a majority of the site's agents, or etcd, has responded recently, so that a successor would be known.</summary>
    public bool IsConfirmed { get; init; }

    /// <summary>True if that has been missing for as long as the election of a successor takes.</summary>
    public bool IsCutOff { get; init; }
}

/// <summary>
/// Decides whether a node has an address that follows the primary. Only the leader takes it. It keeps the address without the lease,
/// because its server also serves while its agent restarts, and through an outage of etcd if automatic failover is off.
/// </summary>
internal static class PrimaryAddressRule
{
    public static AddressStep Decide(PrimaryAddressFacts facts)
    {
        if (facts.Server is not { } server)
        {
            return AddressStep.Wait;
        }

        if (FindReasonToRelease(facts) is not null)
        {
            return AddressStep.Release;
        }

        if (!facts.IsConfirmed)
        {
            return facts.IsCutOff ? AddressStep.Withdraw : AddressStep.Wait;
        }

        // The leader keeps the address through a restart in place. A new leader takes it only after its promotion.
        var serves = server is { Role: NodeRole.Primary, State: NodeState.Running };
        return serves || facts.HadAddress ? AddressStep.Hold : AddressStep.Wait;
    }

    /// <summary>Why the node must not have the address; null if it may, or if its server has not been probed.</summary>
    public static string? FindReasonToRelease(PrimaryAddressFacts facts)
    {
        if (facts.Server is not { } server)
        {
            return null;
        }

        if (FindSuccessor(facts) is { } successor)
        {
            return $"{successor} is the leader";
        }

        if (facts.Yields)
        {
            return "its server has stopped for a planned failover";
        }

        if (facts.HadAddress && server.Role == NodeRole.Standby)
        {
            return "its server is no longer the primary";
        }

        // A deposed primary runs only read-only.
        var stillRunsAsPrimary = facts.HadAddress && server is { Role: NodeRole.Primary, PostmasterPid: > 0, Deposed: false };
        return facts.LeaderTimeline is not null || stillRunsAsPrimary ? null : "it is not the leader";
    }

    /// <summary>
    /// The node that has become the leader after this one; null for none. A replaced leader may believe in its lease for a few more
    /// seconds, so two nodes can claim the address. Each promotion begins a higher timeline, which decides. The name breaks a tie.
    /// </summary>
    public static string? FindSuccessor(PrimaryAddressFacts facts)
    {
        return facts.Others.Where(other => other.Node != facts.Self).FirstOrDefault(IsLater)?.Node;

        bool IsLater(AddressStatus other)
        {
            if (other.LeaderTimeline is not { } theirs)
            {
                return false;
            }

            if (facts.LeaderTimeline is not { } own)
            {
                return theirs >= (facts.Server?.Timeline ?? 0);
            }

            return theirs > own || (theirs == own && string.CompareOrdinal(other.Node, facts.Self) < 0);
        }
    }
}
