using PgCluster.Engine.Configuration;

namespace PgCluster.Engine.Pacemaker;

/// <summary>One look at Pacemaker.</summary>
/// <param name="Roles">Who is what; null when that is not known, or not to be believed.</param>
/// <param name="Report">What is said of it to others.</param>
/// <param name="Error">Why the roles are not known; null when they are.</param>
internal sealed record PacemakerSnapshot(PacemakerRoles? Roles, PacemakerReport Report, PgClusterException? Error = null)
{
    /// <summary>Looks. What keeps it from an answer is in the report.</summary>
    public static async Task<PacemakerSnapshot> TakeAsync(IPacemaker pacemaker, PacemakerConfig options, CancellationToken cancellationToken)
    {
        Cib cib;
        try
        {
            cib = await pacemaker.ReadAsync(cancellationToken);
        }
        catch (PgClusterException e)
        {
            return new PacemakerSnapshot(null, new PacemakerReport { Error = e.Message }, e);
        }

        var report = new PacemakerReport { HasQuorum = cib.HasQuorum, InMaintenance = cib.InMaintenance, Fences = cib.Fences, QuorumPolicy = cib.QuorumPolicy };
        try
        {
            var roles = PacemakerRoles.Of(cib, options);
            var moves = cib.Moves.ToLookup(m => m.Resource == roles.Resource.Group || m.Resource == roles.Resource.Name);
            return new PacemakerSnapshot(roles, report with
            {
                Resource = roles.Resource.Name,
                Group = roles.Resource.Group!,
                Primary = roles.Primary?.Node.Name,
                IsSynchronous = roles.Resource.IsSynchronous,
                Synchronous = roles.Synchronous?.Node.Name,
                Members = [.. roles.Servers.Select(s => new PacemakerMember(s.Node.Name, s.Node.IsOnline, s.Node.InStandby, s.Role, s.SyncState, s.Failures, s.Evidence) { State = s.State })],
                Moves = [.. moves[true].Select(m => m.Id)],
                OtherMoves = [.. moves[false]],
                LockFile = pacemaker.HasLockFile(roles.Resource.TemporaryDirectory),
            });
        }
        catch (PgClusterException e)
        {
            return new PacemakerSnapshot(null, report with { Error = e.Message }, e);
        }
    }
}

/// <summary>A node in a <see cref="PacemakerReport"/>.</summary>
/// <param name="IsOnline">Whether it is a member now and its controller answers.</param>
/// <param name="InStandby">Whether it was told to run nothing.</param>
/// <param name="Role">What Pacemaker has its server for.</param>
/// <param name="SyncState">How its server takes part in synchronous replication, as Pacemaker has it.</param>
/// <param name="Failures">How often its server failed, by what it did.</param>
/// <param name="Evidence">What this is judged by, in the words of the resource agent.</param>
internal sealed record PacemakerMember(
    string Name, bool IsOnline, bool InStandby, NodeRole Role, SyncState SyncState, IReadOnlyDictionary<string, int> Failures, string Evidence)
{
    /// <summary>The condition its server is in, as Pacemaker has it.</summary>
    public NodeState State { get; init; }
}
