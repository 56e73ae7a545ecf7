using System.Globalization;

namespace PgCluster.Adapters.Postgres;

/// <summary>
/// Tries a primary_conninfo with the server's own libpq, as the server's user and in its working directory. The agent's driver proves
/// nothing here: it checks certificates and reads password files by rules of its own.
/// </summary>
/// <param name="psql">Path of the psql that is installed beside the server.</param>
internal sealed class ReplicationTrial(string psql, string dataDirectory, OsAccount? owner, TimeProvider time)
{
    /// <summary>Under the node's own name the connection would be taken for its WAL receiver.</summary>
    internal const string ApplicationName = "pgcluster-check";

    private const int Attempts = 3;
    private static readonly TimeSpan BetweenAttempts = TimeSpan.FromMilliseconds(200);

    // libpq has no environment variable for these, and every user can read a program's arguments.
    private static readonly string[] Secrets = ["sslpassword", "oauth_client_secret", "scram_client_key", "scram_server_key"];

    internal async Task<ConnectionTrial> RunAsync(string node, string primaryConnectionInfo, CancellationToken cancellationToken)
    {
        var info = ConnectionInfo.TryParse(primaryConnectionInfo) ?? ConnectionInfo.Empty;
        if (Secrets.FirstOrDefault(keyword => info[keyword] is { Length: > 0 }) is { } secret)
        {
            return new(node, false, $"primary_conninfo contains {secret}, which cannot be passed to psql safely");
        }

        try
        {
            for (var attempt = 1; ; attempt++)
            {
                var result = await ProgramRunner.RunAsync(Command(info), NodeInspection.StepTimeout, time, cancellationToken);
                if (result.ExitCode == 0)
                {
                    return new(node, true, null);
                }

                // The trials of other nodes may occupy the last WAL senders for a moment.
                if (attempt == Attempts || !result.Error.Contains("max_wal_senders", StringComparison.Ordinal))
                {
                    // psql exits with 1 or 2. Any other code is from the program that switches the user, which could not run psql.
                    return new(node, result.ExitCode is 1 or 2, OneLine(result.Error));
                }

                await Task.Delay(BetweenAttempts, time, cancellationToken);
            }
        }
        catch (PgClusterException e)
        {
            return new(node, e.Reason == Reason.StepTimeout, e.Message);
        }
    }

    private ProgramCommand Command(ConnectionInfo info)
    {
        // A WAL receiver overrides dbname in the same way; the password file is searched for that name.
        var arguments = info.With("password", "").With("replication", "true").With("dbname", "replication")
            .With("application_name", ApplicationName)
            .With(
                "connect_timeout",
                info["connect_timeout"] ?? (NodeInspection.StepTimeout.TotalSeconds / 2).ToString(CultureInfo.InvariantCulture));
        var environment = new Dictionary<string, string?> { ["LC_ALL"] = "C" };
        if (info["password"] is { Length: > 0 } password)
        {
            environment["PGPASSWORD"] = password;
        }

        return new(psql, ["--no-psqlrc", "--no-password", "--dbname", arguments.ToString(), "--command", "IDENTIFY_SYSTEM"])
        {
            Account = owner,
            WorkingDirectory = dataDirectory,
            Environment = environment,
        };
    }

    private static string OneLine(string error) => string.Join(' ', error.Replace("psql: error: ", "", StringComparison.Ordinal)
        .Split('\n', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries));
}
