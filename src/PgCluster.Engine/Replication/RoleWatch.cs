namespace PgCluster.Engine.Replication;

/// <summary>Caches the recorded replication roles, so that an automatic failover does not have to read them.</summary>
internal sealed class RoleWatch
{
    private volatile RoleRecord? _last;

    /// <summary>The latest record seen; null if there is none, or none has been received yet.</summary>
    public RoleRecord? Last
    {
        get => _last;
        set => _last = value;
    }

    /// <summary>Whether a node is a synchronous candidate. Every node is one while no roles are recorded.</summary>
    public bool IsVoter(string node) => _last is not { } record || record.Of(node) == MemberRole.Voter;

    public void Apply(StoreEvent change) => _last = RoleRecord.FromJson(change.After?.Value);
}
