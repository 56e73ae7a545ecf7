using System.Diagnostics;
using PgCluster.Adapters.Process;

namespace PgCluster.Bench.Backups;

/// <summary>The baseline: pgBackRest on the primary's host, with zstd, bundles, two processes and asynchronous WAL transfer.</summary>
internal sealed class ByHand(Site site, PlaygroundServer primary)
{
    private string[] Options =>
        [$"--config={primary.DataDirectory}.pgbackrest/pgbackrest.conf", $"--stanza={site.Playground.Name}", "--process-max=2"];

    public static async Task<ByHand> PrepareAsync(Site site, CancellationToken cancellationToken) =>
        new(site, await site.FindPrimaryAsync(cancellationToken));

    /// <summary>Returns the seconds of a full backup.</summary>
    public async Task<double> BackUpAsync(CancellationToken cancellationToken)
    {
        var clock = Stopwatch.StartNew();
        await site.RunAsync("pgbackrest", [.. Options, "--type=full", "--start-fast", "backup"], cancellationToken);
        return clock.Elapsed.TotalSeconds;
    }

    /// <summary>Returns the seconds until a restored server has reached the target and is promoted.</summary>
    public async Task<double> RestoreAsync(string target, CancellationToken cancellationToken)
    {
        using var ports = new LoopbackPorts();
        var (directory, port, control) = (primary.DataDirectory + ".by-hand", ports.Take(), Site.Binary("pg_ctl"));
        var fetch = $"pgbackrest {string.Join(' ', Options)} --pg1-path={directory} --archive-async --spool-path={directory}.spool "
            + $"--lock-path={directory}.spool archive-get %f %p";
        var clock = Stopwatch.StartNew();
        await site.RunAsync(
            "pgbackrest",
            [.. Options, $"--pg1-path={directory}", "--type=lsn", $"--target={target}", "--target-action=promote", "--archive-mode=off",
                $"--spool-path={directory}.spool", $"--recovery-option=restore_command={fetch}", "restore"],
            cancellationToken);
        await site.RunAsync(control, ["start", "-D", directory, "-l", directory + ".log", "-o", $"-p {port}"], cancellationToken);
        try
        {
            await site.WaitForAsync(
                $"postgresql://postgres@127.0.0.1:{port}/postgres", "SELECT NOT pg_is_in_recovery()", cancellationToken);
            return clock.Elapsed.TotalSeconds;
        }
        finally
        {
            await site.RunAsync(control, ["stop", "-D", directory, "-m", "immediate"], CancellationToken.None);
            Directory.Delete(directory, recursive: true);
        }
    }
}
