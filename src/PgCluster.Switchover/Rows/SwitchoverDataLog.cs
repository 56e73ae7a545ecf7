using Microsoft.Extensions.Logging;

namespace PgCluster.Switchover;

/// <summary>What is logged about the rows of a switchover: events 2720 to 2739.</summary>
internal static partial class SwitchoverDataLog
{
    [LoggerMessage(2720, LogLevel.Debug, "Part {Part} of {Parts} of {Table} copied: {Rows} rows, {Bytes} bytes", EventName = "switchover.part_copied")]
    public static partial void PartCopied(ILogger logger, string table, int part, int parts, long rows, long bytes);

    [LoggerMessage(2722, LogLevel.Debug, "{Changes} changes of {Tables} tables applied in {Seconds} s", EventName = "switchover.synced")]
    public static partial void Synced(ILogger logger, long changes, int tables, double seconds);

    [LoggerMessage(2723, LogLevel.Warning, "The change log could not be vacuumed: {Detail}", EventName = "switchover.vacuum_failed")]
    public static partial void VacuumFailed(ILogger logger, string detail);
}
