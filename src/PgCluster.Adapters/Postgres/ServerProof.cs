using Npgsql;
using PgCluster.Engine.Configuration;

namespace PgCluster.Adapters.Postgres;

/// <summary>What another node's server has to prove before it gets a password: said once for the driver, for PostgreSQL's tools and for primary_conninfo.</summary>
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
    internal string? RequiredOf(ConnectionInfo info) =>
        Authentication == ServerAuthentication.Scram ? Scram
        : info["require_auth"] is { Length: > 0 } own ? own
        : Authentication == ServerAuthentication.Any || ModeOf(info) is SslMode.VerifyCA or SslMode.VerifyFull ? null
        : "!password";

    /// <summary>Tells the driver the same.</summary>
    internal void Apply(ConnectionInfo info, NpgsqlConnectionStringBuilder builder)
    {
        info = AddTo(info, null);
        builder.SslMode = ModeOf(info) ?? builder.SslMode;
        builder.RootCertificate = IsBySystem(info) ? null : info["sslrootcert"];
        builder.SslCertificate = info["sslcert"];
        builder.SslKey = info["sslkey"];

        // The driver has no OAuth, and no word for it.
        builder.RequireAuth = RequiredOf(info)?.Split(',').Where(method => method.TrimStart('!') != "oauth").DefaultIfEmpty("!password") is { } methods
            ? string.Join(',', methods.Select(method => method.StartsWith('!') ? "!" + DriverWord(method[1..]) : DriverWord(method)))
            : null;
    }

    private static string DriverWord(string method) => method switch { Scram => "ScramSHA256", "password" => "Password", "none" => "None", _ => method.ToUpperInvariant() };

    // libpq's word for the machine's own certificates, by which the server's name is checked too (16 and later); the driver would look for a file of that name.
    private static bool IsBySystem(ConnectionInfo info) => info["sslrootcert"] == "system";

    private static SslMode? ModeOf(ConnectionInfo info) => info["sslmode"] switch
    {
        "disable" => SslMode.Disable,
        "require" => SslMode.Require,
        "verify-ca" => SslMode.VerifyCA,
        "verify-full" => SslMode.VerifyFull,
        _ => IsBySystem(info) ? SslMode.VerifyFull : null,
    };
}
