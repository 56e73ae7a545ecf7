using System.Text.Json;
using Npgsql;
using PgCluster.Engine.Replication;

namespace PgCluster.Adapters.Postgres;

/// <summary>Creates, advances and drops the physical replication slots that one server keeps for the other nodes.</summary>
internal sealed class ReplicationSlots
{
    private const string List = $"""
        SELECT coalesce(json_agg(json_build_object('name', slot_name, 'active', active, 'lost', coalesce(wal_status = 'lost', false),
          'restart', restart_lsn)), '[]')::text
        FROM pg_replication_slots WHERE slot_type = 'physical' AND NOT temporary AND starts_with(slot_name, '{SlotName.Prefix}')
          AND slot_name <> '{SlotName.Anchor}'
        """;

    private readonly Func<string, CancellationToken, Task<string?>> _run;

    /// <param name="run">Runs a statement and returns the first column of its first row; throws what Npgsql throws.</param>
    internal ReplicationSlots(Func<string, CancellationToken, Task<string?>> run) => _run = run;

    internal async Task EnsureAsync(IEnumerable<string> nodes, CancellationToken cancellationToken)
    {
        var wanted = SlotName.OfAll(nodes).Values.ToHashSet(StringComparer.Ordinal);
        var there = await ReadAsync(cancellationToken);

        // Drop the inactive slots that no node needs, or that have lost their WAL. The second loop recreates the lost ones.
        foreach (var slot in there.Where(slot => !slot.Active && (slot.Lost || !wanted.Contains(slot.Name))))
        {
            await ChangeAsync(new SlotChange.Drop(slot.Name), cancellationToken);
        }

        foreach (var name in wanted.Except(there.Where(slot => slot.Active || !slot.Lost).Select(slot => slot.Name)))
        {
            await ChangeAsync(new SlotChange.Create(name), cancellationToken);
        }
    }

    internal async Task AdvanceAsync(IReadOnlyList<ReplicationSlot> primarySlots, CancellationToken cancellationToken)
    {
        // The statement returns no row on a primary, whose slots are not advanced.
        const string RestartPoint = "SELECT redo_lsn::text FROM pg_control_checkpoint() WHERE pg_is_in_recovery()";
        if (!Lsn.TryParse(await _run(RestartPoint, cancellationToken), out var restartPoint))
        {
            return;
        }

        foreach (var slot in await ReadAsync(cancellationToken))
        {
            var target = primarySlots.FirstOrDefault(other => !other.Logical && other.Name == slot.Name)?.RestartLsn ?? restartPoint;
            if (!slot.Active && slot.RestartLsn is { } at && at < target)
            {
                await ChangeAsync(new SlotChange.Advance(slot.Name, target), cancellationToken);
            }
        }
    }

    internal async Task<bool> ChangeAsync(SlotChange change, CancellationToken cancellationToken)
    {
        try
        {
            return await _run(Statement(change), cancellationToken) is not null;
        }
        catch (PostgresException e)
            when (e.SqlState is PostgresErrorCodes.ObjectInUse or PostgresErrorCodes.UndefinedObject or PostgresErrorCodes.DuplicateObject)
        {
            // The slot became active, or another session changed it first. The next call reads its state again.
            return false;
        }
    }

    /// <summary>Each statement checks its own conditions, and returns a row only when it has changed the slot.</summary>
    private static string Statement(SlotChange change)
    {
        var slot = $"'{change.Slot.Replace("'", "''", StringComparison.Ordinal)}'";
        var idle = $"s.slot_name = {slot} AND s.slot_type = 'physical' AND NOT s.active";

        // The anchor is an extra slot that retains WAL but has no xmin. In the statements, a is the anchor and s the slot to change.
        const string Anchor =
            $"a.slot_name = '{SlotName.Anchor}' AND a.restart_lsn IS NOT NULL AND a.xmin IS NULL AND a.catalog_xmin IS NULL";
        return change switch
        {
            // Copy the anchor if it is usable, so that the new slot retains older WAL. That also completes a ClearXmin that was interrupted
            // after its drop.
            SlotChange.Create => $"""
                SELECT CASE WHEN EXISTS (SELECT FROM pg_replication_slots a WHERE {Anchor})
                  THEN pg_copy_physical_replication_slot('{SlotName.Anchor}', {slot})::text
                  ELSE pg_create_physical_replication_slot({slot}, true)::text END
                """,
            SlotChange.Drop => $"SELECT pg_drop_replication_slot(s.slot_name)::text FROM pg_replication_slots s WHERE {idle}",
            SlotChange.DropCopy => $"""
                SELECT pg_drop_replication_slot(s.slot_name)::text FROM pg_replication_slots s
                WHERE s.slot_name = {slot} AND s.slot_type = 'logical' AND NOT s.active AND pg_is_in_recovery()
                  AND NOT coalesce((to_jsonb(s) ->> 'synced')::boolean, false)
                """,
            SlotChange.Advance { To: var to } => $"""
                SELECT pg_replication_slot_advance(s.slot_name, '{to}')::text FROM pg_replication_slots s
                WHERE {idle} AND s.restart_lsn < '{to}' AND (NOT pg_is_in_recovery() OR pg_last_wal_replay_lsn() > s.restart_lsn)
                """,

            // Replaces the slot by a copy of the anchor, which has no xmin, and advances the copy to the old position. OFFSET 0 keeps the
            // planner from merging the subqueries, so the order is drop, copy, advance.
            SlotChange.ClearXmin => $"""
                SELECT pg_replication_slot_advance({slot}, restart_lsn)::text FROM (
                  SELECT restart_lsn, pg_copy_physical_replication_slot('{SlotName.Anchor}', {slot}) FROM (
                    SELECT s.restart_lsn, pg_drop_replication_slot(s.slot_name) FROM pg_replication_slots s, pg_replication_slots a
                    WHERE {idle} AND {Anchor} AND a.restart_lsn <= s.restart_lsn OFFSET 0) dropped OFFSET 0) copied
                """,
            _ => throw new ArgumentOutOfRangeException(nameof(change)),
        };
    }

    private async Task<IReadOnlyList<Row>> ReadAsync(CancellationToken cancellationToken)
    {
        using var document = JsonDocument.Parse((await _run(List, cancellationToken))!);
        return [.. document.RootElement.EnumerateArray().Select(row => new Row(
            row.GetProperty("name").GetString()!,
            row.GetProperty("active").GetBoolean(),
            row.GetProperty("lost").GetBoolean(),
            Lsn.TryParse(row.GetProperty("restart").GetString(), out var lsn) ? lsn : null))];
    }

    private sealed record Row(string Name, bool Active, bool Lost, Lsn? RestartLsn);
}
