using System.Globalization;
using System.Text.RegularExpressions;
using PgCluster.Adapters.Postgres;

namespace PgCluster.Adapters.MajorUpgrade;

/// <summary>
/// Copies the catalogs of a server as pg_upgrade does. An ordinary dump would create each extension in its default version instead.
/// </summary>
/// <param name="dump">The file for the dump.</param>
internal sealed partial class CatalogCopy(ServerInstance server, RejoinTools tools, string dump)
{
    /// <param name="target">An empty server in binary upgrade mode.</param>
    internal async Task RunAsync(UpstreamLink source, TemporaryServer target, CancellationToken cancellationToken)
    {
        var (connection, environment) = source.SuperuserArguments(Rehearsal.Name);
        await tools.RunAsync(
            "pg_dumpall",
            [
                $"--dbname={connection}", $"--file={dump}", "--schema-only", "--binary-upgrade", "--no-tablespaces", "--no-subscriptions",
                "--no-sync", "--no-password", "--lock-wait-timeout=60000",

                // This encoding converts nothing. A conversion would change the names of databases that have another encoding.
                "--encoding=SQL_ASCII",
            ],
            environment, cancellationToken);

        // The dump may also create the role that initdb has created, so psql must continue after an error.
        GroupCollection? first = null;
        Task loading = tools.RunAsync(
            "psql",
            [
                $"--host={target.Home}", $"--port={target.LoginTo("").Port}", $"--username={target.User}", "--dbname=template1",
                $"--file={dump}", "--output=/dev/null", "--no-psqlrc", "--quiet", "--set=VERBOSITY=terse",
            ],
            new Dictionary<string, string?> { ["PGOPTIONS"] = $"{OwnSession.Options} -c lc_messages=C" }, cancellationToken,
            takeErrorLine: line =>
            {
                var error = Error().Match(line);
                first ??= error.Success && error.Groups["text"].Value != $"role \"{target.User}\" already exists" ? error.Groups : null;
                return false;
            });
        await loading.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await (first is null ? loading : throw server.Unavailable(
            $"has an object whose dump cannot be restored ({ObjectAt(int.Parse(first["line"].Value, CultureInfo.InvariantCulture))}): "
                + $"{first["text"]}; correct or rename it, or rehearse with -WithData"));
    }

    /// <summary>The comments of the dump name each database and object.</summary>
    private string ObjectAt(int line)
    {
        var (database, entry) = ("a role", "");
        foreach (var heading in File.ReadLines(dump).Take(line).Select(text => Heading().Match(text).Groups).Where(g => g[0].Success))
        {
            (database, entry) = heading["database"].Success
                ? ($"database {heading["database"]}", "")
                : (database, $"{heading["type"]} {heading["name"]} in ");
        }

        return entry + database;
    }

    [GeneratedRegex(@":(?<line>\d+): .*?(?:ERROR|FATAL):  (?<text>.*)")]
    private static partial Regex Error();

    [GeneratedRegex("^-- (?:Database \"(?<database>.*)\" dump|Name: (?<name>.*); Type: (?<type>[^;]*);)")]
    private static partial Regex Heading();
}
