using PgCluster.Engine.State;

namespace PgCluster.Engine.Agent;

/// <summary>Has the roles on record at hand without a call, so that a takeover need not read them.</summary>
internal sealed class RoleWatch
{
    private volatile RoleRecord? _last;

    /// <summary>What is on record, as last heard; null when nothing is, or nothing has been heard.</summary>
    public RoleRecord? Last
    {
        get => _last;
        set => _last = value;
    }

    /// <summary>Whether commits may wait for a node. While no roles are on record, for any.</summary>
    public bool IsVoter(string node) => _last is not { } record || record.Of(node) == MemberRole.Voter;

    public void Apply(StoreEvent change) => _last = RoleRecord.FromJson(change.After?.Value);
}
