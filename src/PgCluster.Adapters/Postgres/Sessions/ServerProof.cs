using Npgsql;

namespace PgCluster.Adapters.Postgres;

/// <summary>
/// How another node's server must authenticate itself before it gets a password. Applies to the driver, PostgreSQL's tools and
/// primary_conninfo.
/// </summary>
/// <param name="CaFile">postgres.ca_file, or the CA of an external certificate.</param>
/// <param name="Authentication">postgres.authentication.</param>
internal sealed record ServerProof(string CaFile = "", ServerAuthentication Authentication = ServerAuthentication.Hashed)
{
    private const string Scram = "scram-sha-256";
    private const int KnowsRequireAuth = 16;

    /// <summary>
    /// True for an external certificate, which need not name the server's address. Any server with a certificate of that CA then passes
    /// the handshake, so it gets no password in clear text, and must bind its SCRAM proof to its certificate.
    /// </summary>
    public bool AcceptsAnyName { get; init; }

    public static ServerProof Of(ClusterConfig config) =>
        new(config.ServerCaFile, config.Postgres.Authentication) { AcceptsAnyName = config.Certificate.IsExternal };

    /// <summary>Adds the configured requirements. Nothing is added by default, so that existing standbys continue to stream.</summary>
    /// <param name="major">The major version of the libpq that reads the result; null when unknown.</param>
    internal ConnectionInfo AddTo(ConnectionInfo info, int? major)
    {
        if (CaFile.Length > 0)
        {
            info = info.With("sslmode", AcceptsAnyName ? "verify-ca" : "verify-full").With("sslrootcert", CaFile);
            if (AcceptsAnyName && Authentication == ServerAuthentication.Scram)
            {
                info = info.With("channel_binding", "require");
            }
        }

        return Authentication == ServerAuthentication.Scram && major >= KnowsRequireAuth ? info.With("require_auth", Scram) : info;
    }

    /// <summary>The allowed authentication methods, as libpq's require_auth; null for all.</summary>
    /// <exception cref="NpgsqlException">libpq would reject the settings.</exception>
    internal string? RequiredOf(ConnectionInfo info, LibpqEnvironment environment)
    {
        var (parameters, security) = Read(info, environment);

        if (Authentication == ServerAuthentication.Scram)
        {
            return Scram;
        }

        // An operator's own require_auth applies. Without one, "!password" refuses to send a password in clear text.
        if (parameters["require_auth"] is { } own)
        {
            return own;
        }

        var allowsClearText = Authentication == ServerAuthentication.Any || (security.Verifies && !AcceptsAnyName);
        return allowsClearText ? null : "!password";
    }

    /// <summary>
    /// Configures the driver likewise. Parameters that it lacks, such as sslcrl, are skipped so that they cannot stop a failover.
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
            // Callers treat this as a failed login.
            throw new NpgsqlException(e.Message);
        }
    }
}
