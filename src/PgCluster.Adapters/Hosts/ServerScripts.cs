using System.Globalization;
using PgCluster.Adapters.Postgres;

namespace PgCluster.Adapters.Hosts;

/// <summary>The shell scripts that prepare a running server, as its user postgres. Each can be repeated.</summary>
internal static class ServerScripts
{
    private const string AsPostgres = "runuser -u postgres --";

    /// <summary>The command that runs the SQL of its standard input.</summary>
    /// <param name="port">The port, as a word of the shell.</param>
    public static string Psql(string port) =>
        $"{AsPostgres} env PGCONNECT_TIMEOUT=10 PGOPTIONS={HostScripts.Quote(OwnSession.Options)} "
        + $"psql -XAtqw -v ON_ERROR_STOP=1 -h /var/run/postgresql -p \"{port}\" -d postgres";

    /// <summary>Creates a role, or resets its password. The server gets only the verifier, which it may log.</summary>
    public static string CreateRole(int port, string role, string attributes, string password) => Sql(port, $"""
        SELECT 'CREATE ROLE {role}' WHERE NOT EXISTS (SELECT FROM pg_roles WHERE rolname = '{role}') \gexec
        ALTER ROLE {role} LOGIN {attributes} PASSWORD '{ScramVerifier.Of(password)}';
        """);

    public static string GiveDatabase(int port, string database, string role) =>
        Sql(port, $"ALTER DATABASE \"{database.Replace("\"", "\"\"", StringComparison.Ordinal)}\" OWNER TO {role};");

    /// <summary>Adds the missing lines to pg_hba.conf, unless the agent manages it. The first matching line decides.</summary>
    public static string AddAccess(int port, IEnumerable<string> first, IEnumerable<string> last) => $$"""
        hba=$(echo 'SHOW hba_file' | {{Psql(Text(port))}})
        {{AsPostgres}} env hba="$hba" sh -e <<'END'
        if grep -q '^# PgCluster revision' "$hba"; then exit 0; fi
        missing() { for line; do grep -qxF "$line" "$hba" || printf '%s\n' "$line"; done; }
        cp -p "$hba" "$hba.new"
        { missing {{Words(first)}}; awk 1 "$hba"; missing {{Words(last)}}; } >"$hba.new"
        sync "$hba.new"
        mv "$hba.new" "$hba"
        END
        {{Sql(port, "SELECT pg_reload_conf();")}}
        """;

    /// <summary>Gives a PgBouncer that has no users yet the SCRAM verifiers of the server's ordinary roles.</summary>
    public static string CopyUsersToPooler(int port, string authFile) => $"""
        if ! grep -qs . {HostScripts.Quote(authFile)}; then
            users=$({Psql(Text(port))} <<'SQL'
        SELECT format('"%s" "%s"', replace(rolname, '"', '""'), rolpassword) FROM pg_authid
        WHERE rolcanlogin AND NOT rolsuper AND NOT rolreplication AND rolpassword LIKE 'SCRAM%'
          AND rolname <> 'pgbouncer' AND rolname !~ '[[:cntrl:]]'
        SQL
            )
            printf '%s\n' "$users" | install -m 600 -o postgres -g postgres /dev/stdin {HostScripts.Quote(authFile)}
        fi

        """;

    private static string Sql(int port, string statements) => $"{Psql(Text(port))} <<'SQL'\n{statements}\nSQL\n";

    private static string Words(IEnumerable<string> lines) => string.Join(' ', lines.Select(HostScripts.Quote));

    private static string Text(int port) => port.ToString(CultureInfo.InvariantCulture);
}
