using PgCluster.Engine.Node;

namespace PgCluster.Engine.Replication;

/// <summary>
/// Applies the rules for replication slots to the node's server: <see cref="SlotRule"/>, <see cref="FormerSlotRule"/>,
/// <see cref="ExternalSlots"/>, <see cref="SlotHorizon"/> and <see cref="LogicalSlots"/>.
/// </summary>
internal sealed class NodeSlots
{
    // A standby's slots are needed only after its promotion. Between two advances they retain only a few extra segments.
    private static readonly TimeSpan AdvanceInterval = TimeSpan.FromSeconds(10);

    // Enabling failover for a slot disconnects its consumer, so a persistent failure must not be retried often.
    private static readonly TimeSpan MarkRetryInterval = TimeSpan.FromMinutes(5);

    private readonly NodeContext _node;

    // The nodes whose slots were given up because they retained more than rejoin.slot_wal_limit.
    private readonly HashSet<string> _abandoned = new(StringComparer.Ordinal);

    // For each logical slot, the timestamp of the last attempt to mark it, that is, to enable its failover property.
    private readonly Dictionary<string, long> _marked = new(StringComparer.Ordinal);

    // For each inactive slot, the timestamp at which it was first seen inactive.
    private Dictionary<string, long> _idleSince = [];
    private Task _marking = Task.CompletedTask;
    private long _advancedAt;

    // The errors of the previous round, which are not logged again.
    private HashSet<string> _failures = [];

    public NodeSlots(NodeContext node) => _node = node;

    /// <summary>Reconciles the slots once. Each error is logged once, and does not interrupt the agent's other work.</summary>
    /// <param name="server">The running server.</param>
    /// <param name="leaderSlots">The leader's slots; null if this node is the leader, or there is none.</param>
    public async Task ReconcileAsync(
        PostgresStatus server, IReadOnlyList<ReplicationSlot>? leaderSlots, CancellationToken cancellationToken)
    {
        var kept = SlotRule.Kept(_node.Config, _node.Self.Name, server, _abandoned);
        // Record and log the nodes that Kept has omitted. Without rejoin.slots it omits all of them, but none has been given up.
        foreach (var node in _node.Config.Nodes.Where(n => n.Name != _node.Self.Name && _node.Config.Rejoin.Slots))
        {
            if (kept.Contains(node.Name))
            {
                _abandoned.Remove(node.Name);
            }
            else if (_abandoned.Add(node.Name))
            {
                NodeLog.SlotGivenUp(_node.Logger, node.Name, _node.Config.Rejoin.SlotWalLimit);
            }
        }

        var now = _node.Time.GetTimestamp();
        // A slot that was already inactive keeps its timestamp. SlotHorizon asks only for inactive slots, so each has an entry here.
        _idleSince = server.Slots.Where(s => !s.Active)
            .ToDictionary(s => s.Name, s => _idleSince.GetValueOrDefault(s.Name, now), StringComparer.Ordinal);
        var mayAdvance = _advancedAt == 0 || _node.Time.GetElapsedTime(_advancedAt) > AdvanceInterval;
        if (mayAdvance)
        {
            _advancedAt = now;
        }

        await RunAsync(Tasks(server, leaderSlots, kept, mayAdvance, cancellationToken));
    }

    /// <summary>The changes of this round, as functions that <see cref="RunAsync"/> calls one after another.</summary>
    private IEnumerable<Func<Task>> Tasks(
        PostgresStatus server, IReadOnlyList<ReplicationSlot>? leaderSlots, IReadOnlyList<string> kept, bool mayAdvance,
        CancellationToken cancellationToken)
    {
        var config = _node.Config;
        var self = _node.Self.Name;
        var former = FormerSlotRule.Pending(_node.Cluster, _node.Time.GetUtcNow());
        if (SlotRule.Differ(server, kept))
        {
            yield return () => _node.Server.Slots.EnsureSlotsAsync(kept, cancellationToken);
        }

        if (leaderSlots is not null && server.Role == NodeRole.Standby && mayAdvance)
        {
            var targets = ArchiveRule.HoldBack(leaderSlots, server, config.Rejoin.SlotWalLimit);
            yield return () => _node.Server.Slots.AdvanceSlotsAsync(targets, cancellationToken);
        }

        if (leaderSlots is not null && FormerSlotRule.MustMove(former, self, server, leaderSlots))
        {
            yield return () => MoveAsync(server.UpstreamSlot!, cancellationToken);
        }

        SlotChange[] changes =
        [
            .. FormerSlotRule.Changes(former, self, server, leaderSlots),
            .. FormerSlotRule.ChangesOfCopies(FormerSlotRule.PendingCopies(_node.Cluster, _node.Time.GetUtcNow()), server, leaderSlots),
            .. ExternalSlots.Changes(config.Rejoin, server, leaderSlots),
            .. leaderSlots is null ? SlotRule.Bypassed(config, server) : [],
            .. SlotHorizon.Changes(config.Rejoin, server, slot => _node.Time.GetElapsedTime(_idleSince[slot])),
        ];
        foreach (var change in changes.Where(c => mayAdvance || c is not SlotChange.Advance))
        {
            yield return () => ChangeAsync(change, cancellationToken);
        }

        yield return () => KeepLogicalAsync(server, leaderSlots, cancellationToken);
    }

    /// <summary>A task that fails, for example at max_replication_slots, must not block the one that frees a slot.</summary>
    private async Task RunAsync(IEnumerable<Func<Task>> tasks)
    {
        var began = _node.Time.GetTimestamp();
        HashSet<string> failures = [];
        foreach (var task in tasks)
        {
            try
            {
                await task();
            }
            catch (PgClusterException e)
            {
                if (failures.Add(e.Message) && !_failures.Contains(e.Message))
                {
                    NodeLog.SlotsFailed(_node.Logger, e.Message);
                }

                // An unresponsive server must cost the main loop one timeout, not one per slot.
                if (_node.Time.GetElapsedTime(began) > _node.Config.Agent.ProbeInterval)
                {
                    break;
                }
            }
        }

        _failures = failures;
    }

    private async Task ChangeAsync(SlotChange change, CancellationToken cancellationToken)
    {
        var isApplied = await _node.Server.Slots.ChangeSlotAsync(change, cancellationToken);
        if (!isApplied)
        {
            return;
        }

        switch (change)
        {
            case SlotChange.Create:
                SlotLog.Created(_node.Logger, change.Slot);
                break;
            case SlotChange.Drop or SlotChange.DropCopy:
                SlotLog.Dropped(_node.Logger, change.Slot);
                break;
            case SlotChange.ClearXmin:
                SlotLog.XminCleared(_node.Logger, change.Slot);
                break;
        }
    }

    /// <summary>Switches this standby from the slot that it used before the adoption to PgCluster's slot.</summary>
    private Task MoveAsync(string former, CancellationToken cancellationToken)
    {
        var own = SlotName.Of(_node.Self.Name);
        SlotLog.Moving(_node.Logger, former, own);
        return _node.Server.Settings.SetAsync(new Dictionary<string, string> { ["primary_slot_name"] = own }, cancellationToken);
    }

    /// <summary>Prepares this server so that the cluster's logical slots survive a failover.</summary>
    private async Task KeepLogicalAsync(
        PostgresStatus server, IReadOnlyList<ReplicationSlot>? leaderSlots, CancellationToken cancellationToken)
    {
        // A standby's logical slot that is not a synchronized copy may remain from its time as the primary.
        var mayHaveFormerSlots = server.Role == NodeRole.Standby && server.Slots.Any(s => s is { Logical: true, Synced: false });
        if (mayHaveFormerSlots && await _node.Server.Slots.DropFormerSlotsAsync(cancellationToken) is { Count: > 0 } dropped)
        {
            NodeLog.FormerSlotsDropped(_node.Logger, string.Join(", ", dropped));
        }

        if (LogicalSlots.MissingSettings(_node.Config, server, leaderSlots, _node.Cascades) is { Count: > 0 } missing)
        {
            NodeLog.ReplicationSettings(_node.Logger, string.Join(", ", missing.Select(s => $"{s.Key} = '{s.Value}'")));
            await _node.Server.Settings.SetAsync(missing, cancellationToken);
        }

        // The leader enables failover for one slot at a time.
        var mayMark = leaderSlots is null && _marking.IsCompleted;
        if (mayMark && LogicalSlots.Unmarked(_node.Config, server).FirstOrDefault(IsMarkDue) is { } slot)
        {
            _marked[slot] = _node.Time.GetTimestamp();
            _marking = MarkAsync(slot, cancellationToken);
        }
    }

    private bool IsMarkDue(string slot) =>
        !_marked.TryGetValue(slot, out var attemptedAt) || _node.Time.GetElapsedTime(attemptedAt) > MarkRetryInterval;

    /// <summary>Runs in the background, because the slot's consumer may take a while to disconnect.</summary>
    private async Task MarkAsync(string slot, CancellationToken cancellationToken)
    {
        try
        {
            await _node.Server.Slots.MarkLogicalSlotAsync(slot, cancellationToken);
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
