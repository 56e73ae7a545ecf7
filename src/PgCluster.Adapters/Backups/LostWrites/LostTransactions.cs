namespace PgCluster.Adapters.Backups;

/// <summary>The transactions that committed after the fork, and the files and blocks that they changed.</summary>
internal sealed class LostTransactions(MemoryLimit memory)
{
    private readonly HashSet<uint> _ids = [];
    private readonly HashSet<RelationFile> _removed = [];
    private readonly Dictionary<RelationFile, HashSet<uint>> _blocks = [];
    private uint _oldest;

    internal bool IsEmpty => _ids.Count == 0;

    internal void AddCommit(WalDumpRecord record)
    {
        if (!record.IsCommit)
        {
            return;
        }

        foreach (var id in record.Committed)
        {
            _oldest = IsEmpty || Precedes(id, _oldest) ? id : _oldest;
            Add(_ids, id);
        }

        foreach (var file in record.RemovedFiles)
        {
            Add(_removed, file);
        }
    }

    /// <summary>Requires that all commits have been added.</summary>
    internal void AddBlocks(WalDumpRecord record)
    {
        foreach (var (file, block) in _ids.Contains(record.Transaction) ? record.HeapBlocks : [])
        {
            Add(_blocks.TryGetValue(file, out var blocks) ? blocks : _blocks[file] = [], block);
        }
    }

    /// <summary>True when the record proves that none of the transactions wrote before it.</summary>
    internal bool BeginAfter(WalDumpRecord record) => record.NextTransaction is { } next && !Precedes(_oldest, next);

    internal bool Touch(uint database) => _blocks.Keys.Any(file => file.Database == database);

    internal bool Removed(RelationFile file) => _removed.Contains(file);

    internal IReadOnlyCollection<uint> BlocksOf(RelationFile file) => _blocks.GetValueOrDefault(file) ?? [];

    // Transaction ids wrap around.
    private static bool Precedes(uint one, uint other) => unchecked((int)(one - other)) < 0;

    private void Add<T>(HashSet<T> set, T item)
    {
        if (set.Add(item))
        {
            memory.AddSetEntry();
        }
    }
}
