using PgCluster.Adapters.Process;

namespace PgCluster.Adapters.Postgres;

/// <summary>
/// Marks a standby that was restored from a backup, until it has replayed up to the position that its upstream had after the restore. A
/// record in between may stop it, and would stop it again after every restore of that backup. The mark is a file, so that it outlives the
/// agent.
/// </summary>
internal sealed class UnprovenCopy(string dataDirectory, OsAccount? owner)
{
    private readonly string _file = Path.Combine(dataDirectory, "pgcluster.catch_up");

    internal bool IsSet => File.Exists(_file);

    internal void Set(Lsn upstreamPosition) => DurableFile.Write(_file, upstreamPosition.ToString(), ServerInstance.PrivateFile, owner);

    internal void Remove() => DurableFile.Delete(_file);

    /// <summary>Removes the mark when a running server has caught up or was promoted. Returns true if the mark remains.</summary>
    internal bool Update(PostgresStatus running)
    {
        if (!IsSet)
        {
            return false;
        }

        var isBehind = Lsn.TryParse(DurableFile.ReadOrEmpty(_file, owner), out var position) && running.ReplayLsn < position;
        if (!isBehind)
        {
            Remove();
        }

        return isBehind;
    }
}
