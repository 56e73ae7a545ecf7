using Microsoft.Extensions.Logging;

namespace PgCluster.Engine.Replication;

/// <summary>Log events of <see cref="NodeSlots"/>.</summary>
internal static partial class SlotLog
{
    [LoggerMessage(9400, LogLevel.Information, "Created replication slot {Slot}")]
    public static partial void Created(ILogger logger, string slot);

    [LoggerMessage(9401, LogLevel.Information, "Dropped replication slot {Slot}")]
    public static partial void Dropped(ILogger logger, string slot);

    [LoggerMessage(9402, LogLevel.Information, "Cleared the xmin of idle replication slot {Slot}; the slot still retains its WAL")]
    public static partial void XminCleared(ILogger logger, string slot);

    [LoggerMessage(9403, LogLevel.Information, "Changing primary_slot_name from {Former}, which predates the adoption, to {Slot}")]
    public static partial void Moving(ILogger logger, string former, string slot);
}
