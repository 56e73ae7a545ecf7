using PgCluster.Adapters.Process;

namespace PgCluster.Adapters.Postgres;

/// <summary>
/// The state of an unfinished rewind: its phase, the node's own configuration, and the WAL needed to repeat it. It is stored outside the
/// data directory, where pg_rewind would remove it.
/// </summary>
internal sealed class RewindWork
{
    private const string Name = "pgcluster-rewind";

    private readonly string _prefix;
    private readonly string _phaseFile;

    /// <param name="home">See <see cref="OutsideFiles"/>.</param>
    internal RewindWork(string dataDirectory, string home = "")
    {
        _prefix = new OutsideFiles(dataDirectory, home).PathOf(Name)[..^Name.Length];
        Root = _prefix + Name;
        _phaseFile = Path.Combine(Root, "phase");
    }

    internal string Root { get; }

    /// <summary>The node's own configuration files.</summary>
    internal string OwnFiles => Path.Combine(Root, "own");

    /// <summary>Segments and pg_control as they were before pg_rewind.</summary>
    internal string Wal => Path.Combine(Root, "wal");

    /// <summary>Names the files of <see cref="Wal"/> that are kept afterwards.</summary>
    internal string Discarded => Path.Combine(Root, "discarded");

    internal RewindPhase Phase
    {
        get
        {
            try
            {
                // Assume the worst for an invalid file, because the directory proves that a rewind began.
                return Enum.TryParse<RewindPhase>(File.ReadAllText(_phaseFile), out var phase) ? phase : RewindPhase.Rewinding;
            }
            catch (Exception e) when (e is FileNotFoundException or DirectoryNotFoundException)
            {
                return RewindPhase.None;
            }
        }
    }

    /// <summary>A path beside <see cref="Root"/>, to which its files can be renamed.</summary>
    internal string Sibling(string name) => _prefix + name;

    internal void Create(OsAccount? owner)
    {
        Remove();
        PrivateDirectory.Create(Root, owner);
    }

    internal void Enter(RewindPhase phase, OsAccount? owner) =>
        DurableFile.Write(_phaseFile, phase.ToString(), UnixFileMode.UserRead | UnixFileMode.UserWrite, owner);

    internal void Remove()
    {
        if (!Directory.Exists(Root))
        {
            return;
        }

        DurableFile.Delete(_phaseFile);
        Directory.Delete(Root, recursive: true);
    }
}

/// <summary>The progress of a rewind. The server may be started only in the first phase.</summary>
internal enum RewindPhase
{
    /// <summary>No rewind is under way.</summary>
    None = 0,

    /// <summary>The server is being brought to a clean shutdown. Nothing has been copied from the upstream yet.</summary>
    Recovering,

    /// <summary>pg_rewind may have written to the data directory.</summary>
    Rewinding,

    /// <summary>pg_rewind has finished. The node's own configuration may be missing.</summary>
    Rewound,

    /// <summary>A restore in place has taken the relation files. Only a base backup or a restore makes the node usable again.</summary>
    Emptied,
}
