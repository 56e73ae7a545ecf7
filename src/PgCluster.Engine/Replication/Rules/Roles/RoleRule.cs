using System.Globalization;

namespace PgCluster.Engine.Replication;

/// <summary>
/// The rules of the roles, one change at a time: what a member that starts takes for itself, what one that leaves hands over and to whom,
/// and what the primary's side changes next so that there are as many voters and non-voting standbys as asked for, spread over the failure
/// domains.
/// </summary>
/// <remarks>
/// <para>
/// Make before break: a voter is added before another leaves, and one that is offline or barred leaves after its place was taken. The
/// primary is never demoted.
/// </para>
/// <para>
/// It comes to an end. A voter is added only where there are too few, or in a failure domain that has none while another has two; one is
/// taken away only where there are too many, from the domain that has the most, the primary counted. So the domains that have a voter
/// become more and never fewer, until there are as many as voters asked for.
/// </para>
/// <para>
/// A member marked no_failover is no voter, however few there are: an election needs the votes of the voters, and a commit that only it has
/// could not be saved. It may be a non-voting standby. A suspended one is no voter either, counts for nothing, and keeps whatever else it
/// has: it is out of service for a while, and asked for nothing. One that hands over keeps nothing. Weight and name move nobody who has a
/// role.
/// </para>
/// </remarks>
internal static class RoleRule
{
    /// <summary>Members a cluster needs before more than its primary votes, unless fewer voters are asked for.</summary>
    public const int UsefulSize = 3;

    private static readonly NodePreference Unspread = NodePreference.Spreading();

    /// <summary>Which role a member that leaves hands over, and to whom.</summary>
    /// <param name="self">The member that leaves.</param>
    public static RoleDecision Handover(IReadOnlyList<RoleMember> members, string self)
    {
        var own = members.FirstOrDefault(m => m.Name == self);
        if (own is null or { Role: MemberRole.Spare })
        {
            return RoleDecision.None;
        }

        var census = new RoleCount(members, self);
        var others = members.Where(m => m.Name != self && m.IsOnline && m.Role < own.Role);
        return own.Role == MemberRole.Voter
            ? Give(
                MemberRole.Voter, others.Where(RoleCount.MayVote), census.VoterPreference, int.MaxValue,
                _ => $"{self} is drained, and another node replaces it as a synchronous candidate")
            : Give(
                MemberRole.StandBy, others.Where(m => m.Suspended is null), census.StandByPreference, int.MaxValue,
                _ => $"{self} is drained, and another node replaces it as a StandBy");
    }

    /// <summary>The next change; none when the roles are as asked for, or as near to that as the members allow.</summary>
    /// <param name="members">All members, the primary among them.</param>
    /// <param name="most">How many candidates are of use.</param>
    public static RoleDecision Adjust(IReadOnlyList<RoleMember> members, RoleRequest request, int most = int.MaxValue)
    {
        if (IsTooSmall(members, request))
        {
            return Take(
                MemberRole.Spare, members.Where(m => m is { Role: MemberRole.Voter, IsPrimary: false }), _ => 0, most,
                _ => TooSmall(members.Count, request));
        }

        var census = new RoleCount(members);
        return Spread(members, request, census, most) ?? Voters(members, request, census, most) ?? Idle(members, request, census, most)
            ?? StandBys(members, request, census, most);
    }

    /// <summary>True when the cluster is too small for more than one voter.</summary>
    internal static bool IsTooSmall(IReadOnlyList<RoleMember> members, RoleRequest request) =>
        members.Count < Math.Min(UsefulSize, request.Voters);

    /// <summary>Why a small cluster has one voter.</summary>
    internal static string TooSmall(int members, RoleRequest request) => string.Create(
        CultureInfo.InvariantCulture,
        $"a cluster of {members} nodes is too small for {request.Voters} synchronous candidates (request {members} to use every node)");

    /// <summary>What the order of preference looks at.</summary>
    internal static RankingKey Merits(RoleMember member) =>
        new(member.Name, member.FailureDomain, member.Weight) { Streams = member.Role != MemberRole.Spare };

    /// <summary>A failure domain without a voter, while another has two.</summary>
    private static RoleDecision? Spread(IReadOnlyList<RoleMember> members, RoleRequest request, RoleCount census, int most)
    {
        // With as many domains as voters asked for another would only have to go again.
        if (census.VoterDomains >= Math.Min(census.Voters, request.Voters))
        {
            return null;
        }

        var preference = census.VoterPreference;
        var decision = Give(
            MemberRole.Voter, members.Where(m => IsCandidate(m) && preference.IsElsewhere(m.FailureDomain)), preference, most,
            m => m.FailureDomain.Length == 0
                ? $"{m.Name} is in a failure domain of its own, while another domain has several synchronous candidates"
                : $"failure domain {m.FailureDomain} has no synchronous candidate, while another has several");
        return decision.IsNone ? null : decision;
    }

    /// <summary>Too few voters, or too many.</summary>
    private static RoleDecision? Voters(IReadOnlyList<RoleMember> members, RoleRequest request, RoleCount census, int most)
    {
        if (census.Voters < request.Voters)
        {
            var added = Give(
                MemberRole.Voter, members.Where(IsCandidate), census.VoterPreference, most,
                _ => TooFew(census.Voters, request.Voters, "synchronous candidates"));
            if (!added.IsNone || request.Mode == RoleMode.Strict)
            {
                return added.IsNone ? null : added;
            }

            var dropped = Take(
                MemberRole.Spare, members.Where(m => m is { Role: MemberRole.Voter, IsOnline: false, IsPrimary: false }), _ => 0, most,
                m => string.Create(
                    CultureInfo.InvariantCulture,
                    $"{m.Name} is offline and no node can replace it, so commits continue with {census.Voters} of "
                        + $"{request.Voters} synchronous candidates"));
            return dropped.IsNone ? null : dropped with { Degrades = true };
        }

        if (census.Voters == request.Voters)
        {
            return null;
        }

        // Never the last of its domain while another has two.
        var crowded = census.VoterDomains < census.Voters;
        return Take(
            MemberRole.Spare, members.Where(m => RoleCount.CountsAsVoter(m) && !m.IsPrimary && (!crowded || census.VotersBeside(m) > 1)),
            census.VotersBeside, most,
            m => TooMany(census.Voters, request.Voters, "synchronous candidates", m, census.VotersBeside(m)));
    }

    /// <summary>Members that hand over, and voters that are of no use, once their places are taken.</summary>
    private static RoleDecision? Idle(IReadOnlyList<RoleMember> members, RoleRequest request, RoleCount census, int most)
    {
        var missing = census.Voters < request.Voters;
        var leavers = members.Where(m => m is { HandsOver: true, Suspended: not null, IsPrimary: false, Role: not MemberRole.Spare })
            .ToArray();
        var left = Take(MemberRole.Spare, leavers, m => m.Role == MemberRole.Voter ? 1 : 0, most, m => $"{m.Name} is drained");
        if (!left.IsNone)
        {
            return left with { Degrades = missing && leavers.Any(m => m.Role == MemberRole.Voter) };
        }

        var barred = Take(
            MemberRole.StandBy,
            members.Where(m => m is { Role: MemberRole.Voter, IsOnline: true, IsPrimary: false } && !RoleCount.MayVote(m)), _ => 0, most,
            m => $"{m.Name} cannot be a synchronous candidate, because it {Bar(m)}");
        if (!barred.IsNone)
        {
            return barred with { Degrades = missing };
        }

        var gone = Take(
            MemberRole.Spare,
            members.Where(m => m is { Role: MemberRole.Voter, IsOnline: false, IsPrimary: false } && (!missing || !RoleCount.MayVote(m))),
            _ => 0, most,
            m => missing
                ? $"{m.Name} cannot be a synchronous candidate, because it {Bar(m)}"
                : $"{m.Name} is offline, and there are enough synchronous candidates without it");
        return gone.IsNone ? null : gone with { Degrades = missing };
    }

    /// <summary>Too few non-voting standbys, too many, or some that are offline and not needed.</summary>
    private static RoleDecision StandBys(IReadOnlyList<RoleMember> members, RoleRequest request, RoleCount census, int most) =>
        census.StandBys < request.StandBys
            ? Give(
                MemberRole.StandBy, members.Where(m => m is { Role: MemberRole.Spare, IsOnline: true, Suspended: null }),
                census.StandByPreference, most,
                _ => TooFew(census.StandBys, request.StandBys, "StandBy nodes"))
            : census.StandBys > request.StandBys
                ? Take(
                    MemberRole.Spare, members.Where(RoleCount.CountsAsStandBy), census.StandBysBeside, most,
                    m => TooMany(census.StandBys, request.StandBys, "StandBy nodes", m, census.StandBysBeside(m)))
                : Take(
                    MemberRole.Spare, members.Where(m => m is { Role: MemberRole.StandBy, IsOnline: false, Suspended: null }), _ => 0, most,
                    m => $"{m.Name} is offline, and there are enough StandBy nodes without it");

    /// <summary>What an administrator has against a member as a voter.</summary>
    internal static string Bar(RoleMember member) =>
        member.Suspended is { } suspended ? $"is {suspended}"
        : member.NoFailover ? "is marked no_failover"
        : "has no_sync or replicate_from";

    private static bool IsCandidate(RoleMember member) =>
        member is { IsOnline: true, Role: not MemberRole.Voter } && RoleCount.MayVote(member);

    /// <summary>Gives a role to the best.</summary>
    private static RoleDecision Give(
        MemberRole role, IEnumerable<RoleMember> candidates, NodePreference preference, int most, Func<RoleMember, string> why)
    {
        var ordered = TopN.Of(candidates, m => preference.Stand(Merits(m)), preference.Compare, most);
        return ordered.Count == 0
            ? RoleDecision.None
            : new RoleDecision(role, [.. ordered.Select(m => m.Name)], why(ordered[0])) { Preference = preference };
    }

    /// <summary>Takes a role away from one of where there are most, there from the one that is preferred least.</summary>
    private static RoleDecision Take(
        MemberRole role, IEnumerable<RoleMember> members, Func<RoleMember, int> crowd, int most, Func<RoleMember, string> why)
    {
        var ordered = TopN.Of(members, m => (Crowd: crowd(m), Merits: Merits(m)), LastFirst, most);
        return ordered.Count == 0 ? RoleDecision.None : new RoleDecision(role, [.. ordered.Select(m => m.Name)], why(ordered[0]));
    }

    private static int LastFirst((int Crowd, RankingKey Merits) x, (int Crowd, RankingKey Merits) y)
    {
        var crowd = y.Crowd.CompareTo(x.Crowd);
        return crowd != 0 ? crowd : Unspread.Compare(y.Merits, x.Merits);
    }

    private static string TooFew(int there, int asked, string what) =>
        string.Create(CultureInfo.InvariantCulture, $"the cluster has only {there} of {asked} requested {what}");

    private static string TooMany(int there, int asked, string what, RoleMember member, int beside) => string.Create(
        CultureInfo.InvariantCulture,
        $"the cluster has {there} {what} but needs only {asked}"
            + $"{(beside > 1 ? $"; {beside} of them are in failure domain {member.FailureDomain}" : "")}");
}

/// <summary>One change of a role, with everybody it could be made with.</summary>
/// <param name="Role">The role to give.</param>
/// <param name="Candidates">Who may be given it, the best first; nobody when there is nothing to do.</param>
/// <param name="Why">Why, said of the first of them.</param>
/// <param name="Degrades">True when voters become fewer than there are to be.</param>
internal sealed record RoleDecision(MemberRole Role, IReadOnlyList<string> Candidates, string Why, bool Degrades = false)
{
    /// <summary>Nothing is to be done.</summary>
    public static RoleDecision None { get; } = new(MemberRole.Spare, [], "no change is needed");

    /// <summary>True when nothing is to be done.</summary>
    public bool IsNone => Candidates.Count == 0;

    /// <summary>The order the candidates are in, when a role is given to one of them rather than taken from one.</summary>
    internal NodePreference? Preference { get; init; }
}
