namespace PgCluster.Adapters.Postgres;

/// <summary>
/// Which databases this host sorts otherwise than the one they were built on. Their files came by replication, their order comes from the
/// operating system here. It changes with a release of the system, so it is asked now and then only.
/// </summary>
internal sealed class CollationWatch(TimeProvider time)
{
    // What pg_database has from PostgreSQL 15 on.
    private const int FirstVersion = 15;

    private const string Sql =
        "SELECT string_agg(datname, E'\\n' ORDER BY datname) FROM pg_database WHERE datallowconn AND datcollversion <> "
            + "pg_database_collation_actual_version(oid)";
    private static readonly TimeSpan Between = TimeSpan.FromSeconds(30);

    private IReadOnlyList<string> _databases = [];
    private long _askedAt;
    private int _postmaster;

    /// <summary>The databases; none before PostgreSQL 15, which does not know.</summary>
    /// <param name="postmaster">Its process: another one may run with other libraries.</param>
    /// <param name="ask">Runs a statement.</param>
    internal async Task<IReadOnlyList<string>> ReadAsync(int postmaster, string dataDirectory, Func<string, Task<string?>> ask)
    {
        if (postmaster != _postmaster || time.GetElapsedTime(_askedAt) > Between)
        {
            _databases = PostgresBinaries.ReadMajor(dataDirectory) >= FirstVersion ? (await ask(Sql))?.Split('\n') ?? [] : [];
            (_postmaster, _askedAt) = (postmaster, time.GetTimestamp());
        }

        return _databases;
    }
}
