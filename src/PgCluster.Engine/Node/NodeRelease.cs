using PgCluster.Engine.Replication;

namespace PgCluster.Engine.Node;

/// <summary>
/// The agent's part in a release of the cluster. Every step can be repeated, and the server keeps running and replicating.
/// </summary>
internal sealed class NodeRelease(NodeContext node)
{
    /// <summary>
    /// Called in each round until <see cref="NodeContext.IsReleased"/>. A slot can be dropped only after its standby has left it.
    /// </summary>
    public async Task ContinueAsync(PostgresStatus server, CancellationToken cancellationToken)
    {
        await node.Lease.ReleaseAsync("the cluster was released", cancellationToken);
        await node.Server.Setup.ReleaseAsync(cancellationToken);

        // No agent advances the copies of external slots any more.
        ReplicationSlot[] slots =
        [
            .. server.Slots.Where(slot => SlotName.IsOurs(slot.Name)
                || (server.Role == NodeRole.Standby && !slot.Active && node.Config.Rejoin.ExternalSlots.Contains(slot.Name))),
        ];
        foreach (var slot in slots)
        {
            await node.Server.Slots.ChangeSlotAsync(new SlotChange.Drop(slot.Name), cancellationToken);
        }

        if (slots.Length == 0 && (server.State == NodeState.Running || server.IsReplayingDelayed)
            && !SlotName.IsOurs(server.UpstreamSlot ?? ""))
        {
            node.NoteClusterReleased();
        }
    }
}
