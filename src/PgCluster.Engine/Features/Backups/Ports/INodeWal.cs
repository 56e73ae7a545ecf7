namespace PgCluster.Engine.Features.Backups;

/// <summary>The WAL files on this node, whether or not its server runs.</summary>
internal interface INodeWal
{
    IReadOnlyList<WalSource> List();

    /// <summary>The next bytes of a segment or a history file in the directory of a source. Empty at its end.</summary>
    ReadOnlyMemory<byte> Read(string directory, string name, int offset);

    /// <summary>Stores a file for the next recovery. If that replaces the cluster, the file stays with the replaced data.</summary>
    void Collect(string name, byte[] content);

    Task ArchiveAsync(string directory, string name, CancellationToken cancellationToken);
}
