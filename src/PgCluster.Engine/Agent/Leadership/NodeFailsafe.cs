using PgCluster.Engine.Ports;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Agent;

/// <summary>
/// leader.failsafe: a leader that has lost the store asks every other agent whether it knows no other leader. Who says so promises that it
/// neither votes nor is elected for the length of a lease, so that the store's silence, or the end of a lease in it, makes nobody else the
/// leader meanwhile. An agent that does not answer counts as a refusal. Without the rule a leader asks where the store is full: it answers,
/// nobody can be elected in it, and a primary that stopped would be down until somebody made room.
/// </summary>
internal sealed class NodeFailsafe
{
    private readonly NodeContext _node;

    // A promise and a vote exclude each other. The agent's gate is not for this: a look that waits for a store that is gone holds it for
    // too long.
    private readonly Lock _sync = new();

    private long? _promisedAt;
    private string? _seenTerm;

    public NodeFailsafe(NodeContext node)
    {
        _node = node;
        GoOn();
        node.Lease.AskOthers = AskAsync;
    }

    /// <summary>True while this node has promised a leader to let nobody else lead.</summary>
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

    /// <summary>As if it had just promised: an agent does not know what the one before it has promised until now.</summary>
    public void GoOn()
    {
        lock (_sync)
        {
            _promisedAt = _node.Config.Leader.Failsafe ? _node.Time.GetTimestamp() : _promisedAt;
        }
    }

    /// <summary>
    /// What a look has found in the store: only for the leader that this agent saw there last will it vouch, and not when it has voted
    /// since. That the key is gone says nothing against a leader which cannot renew it.
    /// </summary>
    public void Saw(LeaderRecord? leader)
    {
        lock (_sync)
        {
            _seenTerm = leader?.Term ?? _seenTerm;
        }
    }

    /// <summary>Before a vote: whoever led is not vouched for any more.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.PlanStale"/> while this node has promised otherwise.</exception>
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

            _seenTerm = null;
        }
    }

    /// <summary>See <see cref="INodeAgent.VouchAsync"/>.</summary>
    public void Vouch(string leader, string term, bool storeIsFull)
    {
        lock (_sync)
        {
            var isAsked = _node.Config.Leader.Failsafe || storeIsFull;
            if (!isAsked || _seenTerm != term)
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
