using System.Globalization;

namespace PgCluster.Adapters.Backups;

/// <summary>Limits the estimated memory of one search for lost writes, because the search runs in the agent.</summary>
internal sealed class MemoryLimit(long bytes)
{
    internal const long Default = 256L << 20;

    private const int SetEntryBytes = 32;
    private const int WriteBytes = 400;
    private const int ValueBytes = 64;

    private long _used;

    internal void AddSetEntry() => Add(SetEntryBytes, "the list of changed blocks");

    internal void Add(LostWrite write)
    {
        var values = write.OldValues.Values.Concat(write.NewValues.Values).Sum(value => ValueBytes + (2L * (value?.Length ?? 0)));
        Add(WriteBytes + values + (2L * write.Sql.Length), $"table {write.Table} of database {write.Database}");
    }

    private void Add(long size, string where)
    {
        if ((_used += size) > bytes)
        {
            throw new PgClusterException(
                Reason.NotSupportedHere,
                string.Create(CultureInfo.InvariantCulture, $"the lost writes exceed the memory limit of {bytes >> 20} MiB at {where}"))
            {
                Remedy = "restore a backup to a separate server, replay the discarded WAL there, and compare the tables with SQL",
            };
        }
    }
}
