namespace PgCluster.Bench.Hosts;

/// <summary>A WAL archive that all hosts share, and whose commands can be made to hang.</summary>
/// <param name="directory">An empty directory that PostgreSQL's account owns.</param>
internal sealed class WalArchive(string directory)
{
    private string Gate => Path.Combine(directory, "hang");

    /// <summary>Lines for postgresql.conf. A file appears in the archive complete or not at all.</summary>
    public string Settings => $"""

        archive_mode = on
        archive_command = '{Wait}; cp --sparse=always %p {directory}/%f.$(hostname) && mv {directory}/%f.$(hostname) {directory}/%f'
        restore_command = '{Wait}; cp {directory}/%f %p 2>/dev/null'

        """;

    /// <summary>The names of the complete segments.</summary>
    public IEnumerable<string> Segments =>
        Directory.EnumerateFiles(directory).Select(file => Path.GetFileName(file)).Where(name => name.Length == 24);

    private string Wait => $"while test -e {Gate}; do sleep 0.5; done";

    public void Hang() => File.WriteAllText(Gate, "");

    public void Continue() => File.Delete(Gate);

    public void Remove() => Directory.Delete(directory, recursive: true);
}
