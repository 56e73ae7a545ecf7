using System.Net;
using System.Security.Cryptography;
using System.Text;
using PgCluster.Adapters.Certificates;
using PgCluster.Adapters.Postgres;
using PgCluster.Engine.Access;
using PgCluster.Engine.Configuration;

namespace PgCluster.Playground;

/// <summary>
/// The passwords and certificates that protect a playground from other users of the machine, and the files that contain them.
/// </summary>
internal static class PlaygroundAccess
{
    private const string Superuser = "postgres";
    private const string ConsoleUser = "pgbouncer";

    private static readonly string[] Roles = [Superuser, PlaygroundFiles.ReplicationUser, PlaygroundFiles.AppUser, ProbeRole.Name];

    internal static string NewPassword() => RandomNumberGenerator.GetHexString(32, lowercase: true);

    /// <summary>libpq URI of a pooler's clients.</summary>
    internal static string ClientUri(PlaygroundState state, PlaygroundState.Pooler pooler) =>
        Uri(state, PlaygroundFiles.AppUser, pooler.Host, pooler.Port);

    /// <summary>libpq URI of a server's superuser.</summary>
    internal static string ServerUri(PlaygroundState state, PlaygroundState.Server server) =>
        Uri(state, Superuser, server.Host, server.Port);

    /// <summary>
    /// The password of a role; null with trust authentication. The application and the probe get one that is derived from the superuser's,
    /// because the application's URI is displayed and passed to programs. All other roles have the superuser's.
    /// </summary>
    internal static string? PasswordOf(PlaygroundState state, string role)
    {
        if (role is PlaygroundFiles.AppUser or ProbeRole.Name && state.Password is { } password)
        {
            return Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(password)), 0, 12);
        }

        return state.Password;
    }

    /// <summary>The authentication method of the servers and poolers.</summary>
    internal static string Method(PlaygroundState state) => state.Password is null ? "trust" : "scram-sha-256";

    /// <summary>The statements that set the passwords.</summary>
    internal static string Statements(PlaygroundState state) =>
        string.Concat(Roles.Select(role => $"ALTER ROLE {role} PASSWORD '{VerifierOf(role, PasswordOf(state, role)!)}'\n"));

    /// <summary>pg_hba.conf. Local connections are trusted, because only the servers' user can access the socket directory.</summary>
    internal static string HostAccess(PlaygroundState state) =>
        $"local all all trust\nlocal replication all trust\nhost all all all {Method(state)}\nhost replication all all {Method(state)}\n";

    /// <summary>Writes the auth_file of poolers that have a fixed user list, instead of taking their logins from the primary.</summary>
    internal static void WriteUserList(PlaygroundState state, PlaygroundPaths paths, Action<string, string> write)
    {
        string[] pooled = [PlaygroundFiles.AppUser, Superuser, ConsoleUser, ProbeRole.Name];
        write(paths.UserList, string.Concat(pooled.Select(role => $"\"{role}\" \"{PasswordOf(state, role)}\"\n")));
    }

    /// <summary>Writes the password files of libpq and of PgBouncer's console.</summary>
    internal static void WritePasswords(PlaygroundState state, PlaygroundPaths paths, Action<string, string> write)
    {
        if (state.Password is not null)
        {
            write(paths.Passwords, string.Concat(Roles.Append(ConsoleUser).Select(role => $"*:*:*:{role}:{PasswordOf(state, role)}\n")));
            write(paths.ConsolePassword, state.Password + "\n");
        }
    }

    /// <summary>The paths of the playground's certificates.</summary>
    internal static TlsConfig Certificates(PlaygroundPaths paths) =>
        new() { CaFile = paths.Of("ca.crt"), CertFile = paths.Of("host.crt"), KeyFile = paths.Of("host.key") };

    /// <summary>
    /// Writes one certificate for all hosts, signed by a new authority. It has a node's name, so it identifies a cluster member.
    /// </summary>
    internal static void WriteCertificates(PlaygroundState state, PlaygroundPaths paths, TimeProvider time, Action<string, string> write)
    {
        using var authority = new CertificateAuthority(time, $"playground {state.Name}");
        var (certificate, key) = authority.Issue(
            state.Servers[0].Name, [.. state.Poolers.Select(pooler => IPAddress.Parse(pooler.Host)).Except([IPAddress.Loopback])]);
        var files = Certificates(paths);
        write(files.CaFile, authority.Certificate);
        write(files.CertFile, certificate);
        write(files.KeyFile, key);
    }

    /// <summary>
    /// A random password cannot be guessed, so more SCRAM iterations would only slow logins. The application's role gets the usual number,
    /// because some versions of JDBC refuse fewer.
    /// </summary>
    private static string VerifierOf(string role, string password) =>
        role == PlaygroundFiles.AppUser ? ScramVerifier.Of(password) : ScramVerifier.Of(password, iterations: 1);

    private static string Uri(PlaygroundState state, string role, string host, int port)
    {
        var login = PasswordOf(state, role) is { } password ? $"{role}:{password}" : role;
        return $"postgresql://{login}@{PlaygroundFiles.Address(host, port)}/{PlaygroundFiles.AppDatabase}";
    }
}
