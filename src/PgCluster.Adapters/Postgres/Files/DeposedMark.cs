using PgCluster.Adapters.Process;

namespace PgCluster.Adapters.Postgres;

/// <summary>
/// The standby.signal of a primary that has lost the leader lease. PostgreSQL ignores the file's content and starts in recovery, whichever
/// program starts it. The agent recognizes the content, and still treats the server as a former primary: it has no vote, and its WAL is
/// compared before it follows a leader. The agent removes the file when the node becomes the leader again.
/// </summary>
internal sealed class DeposedMark(string dataDirectory)
{
    // Its first line is a stored format.
    private const string Heading = "# PgCluster: deposed primary\n";
    private const string Text = Heading
        + "# Another node may have been promoted. The agent removes this file if this node becomes the leader again.\n";
    private const UnixFileMode Mode = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    private readonly string _file = Path.Combine(dataDirectory, "standby.signal");

    internal bool IsSet => File.Exists(_file) && SecretFile.ReadLinesOrNone(_file) is [var first, ..] && first + "\n" == Heading;

    /// <summary>Marks a primary's data directory. A standby, a backup and a restore are left as they are.</summary>
    /// <returns>True when the file was written; it is visible then, and durable after <see cref="Sync"/>.</returns>
    internal bool SetIfPrimary()
    {
        if (!Has("global/pg_control") || Has("standby.signal") || Has("recovery.signal") || Has("backup_label"))
        {
            return false;
        }

        DurableFile.Replace(_file, Text, Mode, OsAccount.ToActAs(dataDirectory), flush: false);
        return true;

        bool Has(string name) => File.Exists(Path.Combine(dataDirectory, name));
    }

    internal void Sync() => DurableFile.Sync(_file);

    /// <summary>Marks any data directory, durably.</summary>
    internal void Set() => DurableFile.Write(_file, Text, Mode, OsAccount.ToActAs(dataDirectory));

    /// <summary>Leaves the signal file of a real standby alone.</summary>
    internal void Remove()
    {
        if (IsSet)
        {
            DurableFile.Delete(_file);
        }
    }
}
