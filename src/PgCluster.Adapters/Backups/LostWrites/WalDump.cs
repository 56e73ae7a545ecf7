using PgCluster.Adapters.Postgres;

namespace PgCluster.Adapters.Backups;

/// <summary>Runs pg_waldump and streams its output, which can be larger than the WAL.</summary>
internal sealed class WalDump(ServerInstance server, string directory)
{
    /// <summary>Reads from the first record at or after <paramref name="from"/> through the one at <paramref name="last"/>.</summary>
    /// <param name="end">A position between that record and the next.</param>
    /// <returns>The first record.</returns>
    internal async Task<WalDumpRecord> ReadAsync(
        Lsn from, Lsn last, Lsn end, Action<WalDumpRecord> take, CancellationToken cancellationToken)
    {
        string[] arguments = ["--path=" + directory, "--timeline=1", $"--start={from}", $"--end={end}"];
        using var process = ProgramRunner.Start(new ProgramCommand(Path.Combine(server.FindBinDirectory(), "pg_waldump"), arguments)
        {
            Account = server.Owner,
            WorkingDirectory = "/",
            Environment = new Dictionary<string, string?> { ["LC_ALL"] = "C" },
        });
        try
        {
            var error = process.StandardError.ReadToEndAsync(cancellationToken);
            WalDumpRecord? first = null;
            while (await process.StandardOutput.ReadLineAsync(cancellationToken) is { } line)
            {
                if (WalDumpRecord.Parse(line) is not { } record)
                {
                    continue;
                }

                first ??= record;
                take(record);

                // The exit code proves nothing: pg_waldump may fail on the bytes after the last record.
                if (record.Lsn == last)
                {
                    return first;
                }
            }

            throw new PgClusterException(
                Reason.RestoreFailed, $"pg_waldump could not read the WAL from {from} to {end}: {(await error).Trim()}")
            {
                Target = server.Options.NodeName,
                Remedy = "verify the WAL archive and the directory of the discarded WAL",
            };
        }
        finally
        {
            process.Kill();
            await process.WaitForExitAsync(CancellationToken.None);
        }
    }
}
