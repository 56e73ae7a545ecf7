namespace PgCluster;

/// <summary>The syntax of an application's connection string.</summary>
public enum ClientDriver
{
    /// <summary>A URI for libpq and the drivers built on it: psql, psycopg, Ruby's pg, PHP's pgsql.</summary>
    Libpq,

    /// <summary>A URL for the PostgreSQL JDBC driver.</summary>
    Jdbc,

    /// <summary>A connection string for Npgsql.</summary>
    Npgsql,
}
