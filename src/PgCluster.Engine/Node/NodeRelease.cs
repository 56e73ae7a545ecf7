using PgCluster.Engine.Replication;

namespace PgCluster.Engine.Node;

/// <summary>
/// The agent's part in a release, which ends PgCluster's management of a cluster. The agent gives up the leader lease, and removes its
/// settings and slots. Every step can be repeated, and the server keeps running and replicating.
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

        // PgCluster's own slots are dropped. So are a standby's copies of external slots, which no agent will advance any more.
        ReplicationSlot[] slots =
        [
            .. server.Slots.Where(slot => SlotName.IsOurs(slot.Name)
                || (server.Role == NodeRole.Standby && !slot.Active && node.Config.Rejoin.ExternalSlots.Contains(slot.Name))),
        ];
        foreach (var slot in slots)
        {
            await node.Server.Slots.ChangeSlotAsync(new SlotChange.Drop(slot.Name), cancellationToken);
        }

        // The node is released when this round's probe shows no such slot, and the server works without one on its upstream.
        if (slots.Length == 0 && server.RunsAsIntended
            && !SlotName.IsOurs(server.UpstreamSlot ?? ""))
        {
            node.NoteClusterReleased();
        }
    }
}
