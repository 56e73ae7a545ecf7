using PgCluster.Engine.Ports;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Agent;

/// <summary>
/// Implements leader.failsafe. A leader that cannot reach etcd asks every other agent to confirm that it knows no other leader. An agent
/// that confirms promises not to vote or be elected for one lease length, so no other node can become the leader even if the lease expires
/// in etcd. No response counts as a refusal.
/// A leader also asks without the option when etcd is full. No election can succeed then, so a primary that stopped would stay down until
/// an operator freed space.
/// </summary>
internal sealed class NodeFailsafe
{
    private readonly NodeContext _node;

    // Keeps promises and votes mutually exclusive. The agent's gate is unsuitable: a round holds it for too long while it waits for an
    // unreachable etcd.
    private readonly Lock _sync = new();

    private long? _promisedAt;

    public NodeFailsafe(NodeContext node)
    {
        _node = node;
        AssumePromised();
        node.Lease.RequestConfirmation = AskAsync;
    }

    /// <summary>The only term that this agent confirms; null if it has seen none, or has voted since.</summary>
    public string? SeenTerm { get; private set; }

    /// <summary>True while this node has promised not to elect another leader.</summary>
    public bool IsPromised
    {
        get
        {
            lock (_sync)
            {
                return _promisedAt is { } at && _node.Time.GetElapsedTime(at) < _node.Config.Leader.Ttl;
            }
        }
    }

    /// <summary>Acts as if this agent had just promised, because the previous agent process may have.</summary>
    public void AssumePromised()
    {
        lock (_sync)
        {
            _promisedAt = _node.Config.Leader.Failsafe ? _node.Time.GetTimestamp() : _promisedAt;
        }
    }

    /// <summary>
    /// Records the leader that a round read from etcd. This agent confirms only that leader, and only if it has not voted since. A missing
    /// key changes nothing: it is expected when the leader cannot renew its lease.
    /// </summary>
    public void Saw(string? term)
    {
        lock (_sync)
        {
            SeenTerm = term ?? SeenTerm;
        }
    }

    /// <summary>
    /// Ends a promise when the leader has released its lease or the standbys have revoked it. Its server then accepts no writes, whatever
    /// it was promised. The term must match, because a restored etcd can show the end of an earlier one.
    /// </summary>
    public void EndIfLeaderHasLeft(ClusterState state)
    {
        lock (_sync)
        {
            if (state is { Leader: null, LastLeader: { Left: not null } last } && last.Term == SeenTerm)
            {
                (_promisedAt, SeenTerm) = (null, null);
            }
        }
    }

    /// <summary>Called before a vote. The last leader is no longer confirmed afterwards.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.PlanStale"/> while a promise is in effect.</exception>
    public void BeginVote()
    {
        lock (_sync)
        {
            if (IsPromised)
            {
                throw new PgClusterException(
                    Reason.PlanStale, $"{_node.Self.Name} cannot vote within leader.ttl of confirming a leader that cannot write to etcd")
                {
                    Target = _node.Self.Name
                };
            }

            SeenTerm = null;
        }
    }

    /// <summary>See <see cref="INodeAgent.VouchAsync"/>.</summary>
    public void Vouch(string leader, string term, bool storeIsFull)
    {
        lock (_sync)
        {
            var isAsked = _node.Config.Leader.Failsafe || storeIsFull;
            if (!isAsked || SeenTerm != term)
            {
                throw new PgClusterException(
                    Reason.PlanStale,
                    $"{_node.Self.Name} cannot confirm {leader} as the leader: "
                    + (isAsked ? "it has since voted or seen another leader" : $"leader.failsafe is off on {_node.Self.Name}"))
                {
                    Target = _node.Self.Name,
                };
            }

            _promisedAt = _node.Time.GetTimestamp();
        }
    }

    private async Task<bool> AskAsync(LeaderRecord leader, bool storeIsFull, CancellationToken cancellationToken)
    {
        if (!_node.Config.Leader.Failsafe && !storeIsFull)
        {
            return false;
        }

        string[] others = [.. _node.Config.Nodes.Select(n => n.Name).Where(n => n != _node.Self.Name)];
        try
        {
            await AtOnce.EachAsync(
                others, name => _node.Peers.Node(name).VouchAsync(leader.Node, leader.Term, storeIsFull, cancellationToken));
            return true;
        }
        catch (PgClusterException e)
        {
            NodeLog.NotVouchedFor(_node.Logger, e.Message);
            return false;
        }
    }
}
