namespace PgCluster.Engine.Ports;

/// <summary>The files of the local server, accessed without the server.</summary>
internal interface IDataDirectory
{
    /// <summary>True when pg_wal has WAL of the server's newest timeline up to <paramref name="lsn"/>. Reads one page.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.PostgresUnavailable"/>: the WAL cannot be read.</exception>
    bool WalReaches(int timeline, Lsn lsn);

    /// <summary>Writes, flushes and removes a small file in the data directory and in pg_wal. Does not end while a disk hangs.</summary>
    /// <returns>Why that failed; null when it succeeded.</returns>
    Task<string?> TryWriteAsync();

    /// <summary>
    /// Writes standby.signal into a primary's data directory, so that no other program can start it as a primary; see
    /// <see cref="PostgresStatus.Deposed"/>. Does nothing for a standby. Does not end while a disk hangs.
    /// </summary>
    /// <returns>Why that failed; null when it succeeded.</returns>
    Task<string?> TryMarkDeposedAsync();
}
