namespace PgCluster.Adapters.Backups;

/// <summary>Creates the results that are not rows.</summary>
internal static class LostWriteNote
{
    internal static LostWrite Of(LostWriteKind kind, string database, TableDefinition? table, string detail)
    {
        var note = new LostWrite(kind, database, table?.Name) { PartitionOf = table?.PartitionOf, Detail = detail };

        // A line break in a name would terminate the comment.
        return note with { Sql = VisibleText.Of($"-- {note}: {detail}".ReplaceLineEndings(" ")) };
    }
}
