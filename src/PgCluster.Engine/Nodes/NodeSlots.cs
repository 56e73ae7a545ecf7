using PgCluster.Engine.Rejoin;

namespace PgCluster.Engine.Nodes;

/// <summary>
/// Keeps a node's physical slots as <see cref="SlotRule"/> has them, so that no standby falls off a leader it has yet to meet, and has the logical ones go along with the primary's role
/// (<see cref="LogicalSlots"/>).
/// </summary>
internal sealed class NodeSlots
{
    // A slot on a standby is only there for the day it leads: what it keeps too much until the next time is a few segments.
    private static readonly TimeSpan BetweenAdvances = TimeSpan.FromSeconds(10);

    // It ends the connection of a slot's consumer: not again and again where something else keeps the slot from being marked.
    private static readonly TimeSpan BetweenMarks = TimeSpan.FromMinutes(5);

    private readonly NodeContext _node;
    private readonly HashSet<string> _givenUp = new(StringComparer.Ordinal);
    private readonly Dictionary<string, long> _marked = new(StringComparer.Ordinal);
    private Task _marking = Task.CompletedTask;
    private long _advancedAt;
    private bool _failed;

    public NodeSlots(NodeContext node) => _node = node;

    /// <summary>One look. What fails is logged once, and does not keep the agent from its work.</summary>
    /// <param name="server">The server, which runs.</param>
    /// <param name="leaderSlots">The leader's slots; null when this node leads, or nobody does.</param>
    public async Task ReconcileAsync(PostgresStatus server, IReadOnlyList<ReplicationSlot>? leaderSlots, CancellationToken cancellationToken)
    {
        var kept = SlotRule.Kept(_node.Config, _node.Self.Name, server, _givenUp);
        foreach (var node in _node.Config.Nodes.Where(n => n.Name != _node.Self.Name && _node.Config.Rejoin.Slots))
        {
            if (kept.Contains(node.Name))
            {
                _givenUp.Remove(node.Name);
            }
            else if (_givenUp.Add(node.Name))
            {
                NodeLog.SlotGivenUp(_node.Logger, node.Name, _node.Config.Rejoin.SlotWalLimit);
            }
        }

        try
        {
            if (SlotRule.Differ(server, kept))
            {
                await _node.Server.EnsureSlotsAsync(kept, cancellationToken).ConfigureAwait(false);
            }

            if (leaderSlots is not null && server.Role == NodeRole.Standby && (_advancedAt == 0 || _node.Time.GetElapsedTime(_advancedAt) > BetweenAdvances))
            {
                _advancedAt = _node.Time.GetTimestamp();
                await _node.Server.AdvanceSlotsAsync(leaderSlots, cancellationToken).ConfigureAwait(false);
            }

            await KeepLogicalAsync(server, leaderSlots, cancellationToken).ConfigureAwait(false);
            _failed = false;
        }
        catch (PgClusterException e)
        {
            if (!_failed)
            {
                NodeLog.SlotsFailed(_node.Logger, e.Message);
            }

            _failed = true;
        }
    }

    private async Task KeepLogicalAsync(PostgresStatus server, IReadOnlyList<ReplicationSlot>? leaderSlots, CancellationToken cancellationToken)
    {
        if (server.Role == NodeRole.Standby && server.Slots.Any(s => s is { Logical: true, Synced: false })
            && await _node.Server.DropFormerSlotsAsync(cancellationToken).ConfigureAwait(false) is { Count: > 0 } dropped)
        {
            NodeLog.FormerSlotsDropped(_node.Logger, string.Join(", ", dropped));
        }

        if (LogicalSlots.MissingSettings(_node.Config, server, leaderSlots) is { Count: > 0 } missing)
        {
            NodeLog.ReplicationSettings(_node.Logger, string.Join(", ", missing.Select(s => $"{s.Key} = '{s.Value}'")));
            await _node.Server.SetAsync(missing, cancellationToken).ConfigureAwait(false);
        }

        if (leaderSlots is null && _marking.IsCompleted
            && LogicalSlots.Unmarked(_node.Config, server).FirstOrDefault(s => !_marked.TryGetValue(s, out var at) || _node.Time.GetElapsedTime(at) > BetweenMarks) is { } slot)
        {
            _marked[slot] = _node.Time.GetTimestamp();
            _marking = MarkAsync(slot, cancellationToken);
        }
    }

    /// <summary>Beside the looks: its consumer may take a while to let go.</summary>
    private async Task MarkAsync(string slot, CancellationToken cancellationToken)
    {
        try
        {
            await _node.Server.MarkLogicalSlotAsync(slot, cancellationToken).ConfigureAwait(false);
            NodeLog.SlotMarked(_node.Logger, slot);
        }
        catch (Exception e) when (e is PgClusterException or OperationCanceledException)
        {
            if (!cancellationToken.IsCancellationRequested)
            {
                NodeLog.SlotNotMarked(_node.Logger, slot, e.Message);
            }
        }
    }
}
