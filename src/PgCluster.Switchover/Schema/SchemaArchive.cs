using Npgsql;

namespace PgCluster.Switchover;

/// <summary>The source's schema as a file of pg_dump, from which pg_restore brings chosen entries to the target.</summary>
internal sealed class SchemaArchive : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("pgcluster-schema-").FullName;
    private readonly SwitchoverDatabases _databases;
    private readonly SwitchoverOptions _options;
    private readonly TimeProvider _time;

    private SchemaArchive(SchemaTool tool, SwitchoverDatabases databases, SwitchoverOptions options, TimeProvider time) =>
        (Tool, _databases, _options, _time) = (tool, databases, options, time);

    internal SchemaTool Tool { get; }

    private string DumpFile => Path.Combine(_directory, "schema.dump");

    /// <exception cref="PgClusterException">
    /// <see cref="Reason.MissingProgram"/>: no pg_dump fits both servers; <see cref="Reason.PreflightFailed"/>: pg_dump failed.
    /// </exception>
    internal static async Task<SchemaArchive> DumpAsync(
        SwitchoverDatabases databases, SwitchoverOptions options, TimeProvider time, CancellationToken cancellationToken)
    {
        var majors = await SwitchoverSession.GuardAsync(
            "reading the server versions",
            () => Task.WhenAll(Sql.MajorAsync(databases.Source, cancellationToken), Sql.MajorAsync(databases.Target, cancellationToken)))
            .ConfigureAwait(false);
        var tool = await SchemaTool.FindAsync(majors[0], majors[1], time, cancellationToken).ConfigureAwait(false);
        if (SchemaToolRule.Check(tool?.Major, majors[0], majors[1]) is { Status: CheckStatus.Failed } check)
        {
            throw new PgClusterException(check.Reason, $"{check.Evidence} -- {check.Remedy}");
        }

        var archive = new SchemaArchive(tool!, databases, options, time);
        try
        {
            await archive.WriteAsync(cancellationToken).ConfigureAwait(false);
            return archive;
        }
        catch
        {
            archive.Dispose();
            throw;
        }
    }

    /// <summary>The entries of pre-data or post-data, or with null all, without the move's own triggers.</summary>
    internal async Task<List<SchemaEntry>> EntriesAsync(string? section, CancellationToken cancellationToken)
    {
        string[] arguments = section is null ? ["--list", DumpFile] : ["--list", $"--section={section}", DumpFile];
        var all = await RunAsync(new(Tool.Restore, arguments), cancellationToken).ConfigureAwait(false);
        return [.. all.Split('\n').Select(SchemaEntry.TryParse).OfType<SchemaEntry>().Where(e => !IsOurs(e))];
    }

    /// <param name="asReplica">True to keep event triggers from firing.</param>
    internal async Task RestoreAsync(List<SchemaEntry> entries, string[] arguments, bool asReplica, CancellationToken cancellationToken)
    {
        if (entries.Count > 0)
        {
            var restore = await RestoreArgumentsAsync(entries, cancellationToken).ConfigureAwait(false);
            await RunAsync(
                await OnTargetAsync(Tool.Restore, [.. arguments, .. restore], asReplica, cancellationToken).ConfigureAwait(false),
                cancellationToken)
                .ConfigureAwait(false);
        }
    }

    /// <summary>Restores the entries in a transaction that is rolled back. Returns psql's errors, or null if there is none.</summary>
    /// <param name="first">Statements that the entries depend on.</param>
    internal async Task<string?> TryAsync(IEnumerable<string> first, List<SchemaEntry> entries, CancellationToken cancellationToken)
    {
        var (begin, script) = (Path.Combine(_directory, "begin.sql"), Path.Combine(_directory, "schema.sql"));
        await File.WriteAllLinesAsync(begin, ["SET client_encoding = 'UTF8'; BEGIN;", .. first.Select(s => s + ";")], cancellationToken)
            .ConfigureAwait(false);
        var restore = await RestoreArgumentsAsync(entries, cancellationToken).ConfigureAwait(false);
        await RunAsync(new(Tool.Restore, ["--file=" + script, .. restore]), cancellationToken).ConfigureAwait(false);
        var psql = await OnTargetAsync(
            Path.Combine(Path.GetDirectoryName(Tool.Dump)!, "psql" + Path.GetExtension(Tool.Dump)),
            [
                "--no-psqlrc", "--quiet", "--echo-errors", "--set=ON_ERROR_ROLLBACK=on", "--set=VERBOSITY=verbose", "--file=" + begin,
                "--file=" + script, "--command=ROLLBACK", @"--command=\echo :LAST_ERROR_SQLSTATE"
            ],
            asReplica: false, cancellationToken).ConfigureAwait(false);
        var (code, output, error) =
            await ProgramRunner.RunAsync(psql, Timeout.InfiniteTimeSpan, _time, cancellationToken).ConfigureAwait(false);
        return code == 0 && output.TrimEnd().EndsWith(PostgresErrorCodes.SuccessfulCompletion, StringComparison.Ordinal) ? null : error;
    }

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    private static bool IsOurs(SchemaEntry entry) => (entry.Is("TRIGGER") || entry.Is("EVENT TRIGGER"))
        && (entry.Text.Contains($" {ChangeTracking.RowTrigger}", StringComparison.Ordinal)
            || entry.Text.Contains($" {RefusalTriggers.Name} ", StringComparison.Ordinal));

    private static async Task<IReadOnlyDictionary<string, string?>> EnvironmentAsync(
        NpgsqlDataSource database, LibpqUri uri, bool asReplica, CancellationToken cancellationToken) => ClientEnvironment.Of(
        uri,
        await SwitchoverSession.GuardAsync(
            $"connecting to {uri}", () => SessionDefaults.OptionsAsync(database, uri, asReplica, cancellationToken))
            .ConfigureAwait(false));

    private async Task WriteAsync(CancellationToken cancellationToken)
    {
        List<string> arguments =
        [
            "--schema-only", "--format=custom", "--no-password", "--no-publications", "--no-subscriptions", "--no-tablespaces",
            "--lock-wait-timeout=30s",
            "--exclude-schema=" + CatalogReader.OwnSchema, "--file=" + DumpFile,
            .. _options.Schemas.Select(s => "--schema=" + TableName.Quote(s)),
        ];
        if (_options.Schemas.Count > 0 && Tool.Major >= 14)
        {
            // With chosen schemas pg_dump leaves extensions out, and with them the types of columns.
            arguments.Add("--extension=*");
        }

        var environment = await EnvironmentAsync(_databases.Source, _databases.SourceUri, asReplica: false, cancellationToken)
            .ConfigureAwait(false);
        await RunAsync(new(Tool.Dump, arguments) { Environment = environment }, cancellationToken).ConfigureAwait(false);
    }

    private async Task<string[]> RestoreArgumentsAsync(List<SchemaEntry> entries, CancellationToken cancellationToken)
    {
        await File.WriteAllLinesAsync(DumpFile + ".list", entries.Select(e => e.Line), cancellationToken).ConfigureAwait(false);
        return [$"--use-list={DumpFile}.list", "--no-tablespaces", .. _options.NoOwner ? ["--no-owner"] : Array.Empty<string>(), DumpFile];
    }

    private async Task<ProgramCommand> OnTargetAsync(
        string program, string[] arguments, bool asReplica, CancellationToken cancellationToken) =>
        new(program, ["--no-password", "--dbname=" + ClientEnvironment.Database(_databases.TargetUri), .. arguments])
        {
            Environment = await EnvironmentAsync(_databases.Target, _databases.TargetUri, asReplica, cancellationToken)
                .ConfigureAwait(false),
        };

    private async Task<string> RunAsync(ProgramCommand command, CancellationToken cancellationToken)
    {
        var (code, output, error) = await ProgramRunner.RunAsync(command, Timeout.InfiniteTimeSpan, _time, cancellationToken)
            .ConfigureAwait(false);
        var said = Invariant($"'{command.FileName}' failed with exit code {code}: {error.Trim()}");

        // The programs give no SQLSTATE.
        return code == 0 ? output
            : error.Contains("violates foreign key", StringComparison.Ordinal)
                || error.Contains("could not create unique index", StringComparison.Ordinal)
                ? throw new PgClusterException(
                    Reason.DataRejected, $"{said} -- correct those rows on the source, then run Start-PgSwitchover again")
                : throw new PgClusterException(Reason.PreflightFailed, said);
    }
}
