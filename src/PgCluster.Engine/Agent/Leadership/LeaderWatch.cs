using PgCluster.Engine.Rules;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Agent;

/// <summary>
/// Reacts to changes of the leader key and of the published primary, as <see cref="NodeRule.OnNewLeader"/> says. While clients wait for a
/// failover, an agent with nothing urgent to do starts no extra round, and so leaves etcd and the new primary to the winner.
/// </summary>
internal sealed class LeaderWatch(NodeContext node, NodeElection election)
{
    private bool _hasLeaderLeft;

    // False when this node has done all that the current leader needs of it.
    private volatile bool _awaitsPublication = true;

    /// <summary>The reactions that are still running.</summary>
    public Task Unfinished { get; private set; } = Task.CompletedTask;

    /// <summary>True once after the leader key was deleted.</summary>
    public bool TakeLeaderLeft() => Interlocked.Exchange(ref _hasLeaderLeft, false);

    public void OnLeaderKey(StoreEvent seen, CancellationToken cancellationToken)
    {
        var leader = seen is StoreEvent.Put ? LeaderRecord.FromJson(seen.After?.Value) : null;
        if (leader is { YieldsTo: not null })
        {
            // No other node leads yet, and a round would hold the gate just when the order to take over comes.
            return;
        }

        Volatile.Write(ref _hasLeaderLeft, seen is StoreEvent.Delete);
        if (leader is null)
        {
            _awaitsPublication = true;
            node.Wake();
        }
        else
        {
            Unfinished = Task.WhenAll(Unfinished, ReactAsync(leader.Node, cancellationToken));
        }
    }

    public void OnPrimaryKey(StoreEvent seen)
    {
        // The leader repairs a key that another program has changed.
        if (seen is not StoreEvent.Put || (node.Lease.IsHeld ? seen.After?.Value != node.Address : _awaitsPublication))
        {
            node.Wake();
        }
    }

    private async Task ReactAsync(string leader, CancellationToken cancellationToken)
    {
        var isDone = false;
        try
        {
            // A vote or a promotion that is under way ends first, and leaves the server's state behind.
            using var gate = await node.EnterAsync(cancellationToken);
            var address = NodeContext.TextOf(node.UpstreamOf(leader));
            isDone = NodeRule.OnNewLeader(node.Self.Name, leader, address, node.Status, node.Lease.IsHeld, node.Jobs.Current?.Info) switch
            {
                LeaderReaction.Follow => await FollowAsync(cancellationToken),
                var reaction => reaction == LeaderReaction.None,
            };
        }
        catch (PgClusterException e)
        {
            node.LogFailure(e);
        }
        catch (OperationCanceledException)
        {
            // The agent ends.
        }
        finally
        {
            _awaitsPublication = !isDone;
            if (!isDone)
            {
                node.Wake();
            }
        }
    }

    private async Task<bool> FollowAsync(CancellationToken cancellationToken)
    {
        // Read again: the event may be late, and be about a leader that this node has voted against since.
        if (await node.Store.GetLeaderAsync(cancellationToken) is not { } leader
            || leader.Node == node.Self.Name || leader.Term == election.VotedAgainst)
        {
            return false;
        }

        node.RefuseUnlessOurs(node.Status);
        await node.RepointAsync(node.UpstreamOf(leader.Node), cancellationToken);
        return true;
    }
}
