using Npgsql;

namespace PgCluster.Adapters.Postgres;

/// <summary>
/// What another node's server has to prove before it gets a password: said once for the driver, for PostgreSQL's tools and for
/// primary_conninfo.
/// </summary>
/// <param name="CaFile">postgres.ca_file.</param>
/// <param name="Authentication">postgres.authentication.</param>
internal sealed record ServerProof(string CaFile = "", ServerAuthentication Authentication = ServerAuthentication.Hashed)
{
    private const string Scram = "scram-sha-256";
    private const int KnowsRequireAuth = 16;

    /// <summary>As a configuration has it.</summary>
    public static ServerProof Of(PostgresConfig config) => new(config.CaFile, config.Authentication);

    /// <summary>Connection settings with what was asked for. Nothing is added by default: a standby that streams today goes on.</summary>
    /// <param name="info">What is there.</param>
    /// <param name="major">Version of the libpq that reads them; null when it is not known.</param>
    internal ConnectionInfo AddTo(ConnectionInfo info, int? major)
    {
        info = CaFile.Length > 0 ? info.With("sslmode", "verify-full").With("sslrootcert", CaFile) : info;
        return Authentication == ServerAuthentication.Scram && major >= KnowsRequireAuth ? info.With("require_auth", Scram) : info;
    }

    /// <summary>What the server may ask for, as libpq's require_auth; null for anything.</summary>
    /// <exception cref="NpgsqlException">libpq would reject the settings.</exception>
    internal string? RequiredOf(ConnectionInfo info, LibpqEnvironment environment)
    {
        var (parameters, security) = Read(info, environment);
        return Authentication == ServerAuthentication.Scram ? Scram
            : parameters["require_auth"] ?? (Authentication == ServerAuthentication.Any || security.Verifies ? null : "!password");
    }

    /// <summary>
    /// Tells the driver the same. A parameter that the driver lacks, such as sslcrl, must not stop a failover and is skipped.
    /// </summary>
    /// <exception cref="NpgsqlException">libpq would reject the settings.</exception>
    internal void Apply(ConnectionInfo info, LibpqEnvironment environment, NpgsqlConnectionStringBuilder builder)
    {
        Read(info, environment).Security.Apply(builder);
        builder.RequireAuth = LibpqSecurity.ToDriverMethods(RequiredOf(info, environment));

        // The driver would send PGCLIENTENCODING to the server, and still read and write UTF-8.
        builder.ClientEncoding = "UTF8";
    }

    private (LibpqParameters Parameters, LibpqSecurity Security) Read(ConnectionInfo info, LibpqEnvironment environment)
    {
        try
        {
            var parameters = LibpqParameters.Resolve(AddTo(info, null), environment);
            return (parameters, new LibpqSecurity(parameters));
        }
        catch (PgClusterException e)
        {
            // To the callers this is a login that failed.
            throw new NpgsqlException(e.Message);
        }
    }
}
