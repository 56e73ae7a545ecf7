using System.Globalization;

namespace PgCluster.Adapters.Postgres;

/// <summary>
/// The pages in a server's shared buffers, from autoprewarm.blocks. After a header, each line of that file has a database, a tablespace, a
/// file node, a fork and a block number. Only main forks are kept.
/// </summary>
internal sealed class BufferList
{
    private readonly Dictionary<(uint Database, uint Tablespace, uint FileNode), List<uint>> _blocks = [];
    private string _unfinishedLine = "";

    /// <summary>Adds the next part of the file, which may end within a line.</summary>
    public void Add(string part)
    {
        var lines = (_unfinishedLine + part).Split('\n');
        _unfinishedLine = lines[^1];
        foreach (var line in lines[..^1])
        {
            if (line.Split(',') is [var database, var tablespace, var fileNode, "0", var block])
            {
                var key = (Number(database), Number(tablespace), Number(fileNode));
                (_blocks.GetValueOrDefault(key) ?? (_blocks[key] = [])).Add(Number(block));
            }
        }

        static uint Number(string text) => uint.Parse(text, CultureInfo.InvariantCulture);
    }

    /// <summary>The ranges of consecutive blocks of one database.</summary>
    public IEnumerable<(uint Tablespace, uint FileNode, uint First, uint Last)> RangesOf(uint database)
    {
        foreach (var (file, blocks) in _blocks.Where(entry => entry.Key.Database == database))
        {
            blocks.Sort();
            for (int first = 0, last = 0; last < blocks.Count; last++)
            {
                if (last + 1 == blocks.Count || blocks[last + 1] > blocks[last] + 1)
                {
                    yield return (file.Tablespace, file.FileNode, blocks[first], blocks[last]);
                    first = last + 1;
                }
            }
        }
    }
}
