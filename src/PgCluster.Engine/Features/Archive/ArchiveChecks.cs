using System.Globalization;
using PgCluster.Engine.Operations;
using PgCluster.Engine.Replication;

namespace PgCluster.Engine.Features.Archive;

/// <summary>The checks of the WAL archive.</summary>
internal static class ArchiveChecks
{
    private const string Name = "Archiver";
    private const string Repair =
        "correct the error of archive_command, which is in the server log; for pgBackRest, run Get-PgClusterLog -Source Postgres";

    // A segment that has waited this long is held by a command that hangs, or by an archiver that cannot keep up.
    private static readonly TimeSpan WaitLimit = TimeSpan.FromMinutes(1);

    /// <summary>The check for an operation whose shutdown waits for the archiver.</summary>
    internal static PreflightCheck Archiver(NodeObservation primary, FailoverConfig options) =>
        Problem(primary.Postgres, options, options.MigrateTimeout) is { } problem
            ? new(Name, CheckStatus.Failed, problem, $"the shutdown of {primary.Name} would wait for the archiver; {Repair}")
            : Passed(primary.Postgres);

    /// <summary>For a planned failover, which waits for the archiver only when the target cannot archive the rest.</summary>
    internal static PreflightCheck BeforeFailover(NodeObservation primary, NodeObservation? target, FailoverConfig options)
    {
        // Archive is null if archive_mode is off, or if the agent is too old to report it.
        if (primary.Postgres is not { Archive: not null } server || target is null)
        {
            return Archiver(primary, options);
        }

        var problem = Problem(server, options, options.MigrateTimeout);
        if (problem is not null && !ArchiveRule.CanTakeOver(target.Postgres, server))
        {
            return new(Name, CheckStatus.Failed,
                $"{problem}; {target.Name} cannot archive them because it lacks that WAL, has archive_mode = off, or runs agent 0.1.0",
                Repair);
        }

        if (target.Postgres is { Archive: null })
        {
            return NotArchiving(target.Name);
        }

        if (target.Report?.Backup?.Problem is { } obstacle)
        {
            return new(Name, CheckStatus.Warning, $"WAL would accumulate on {target.Name}, which cannot archive: {obstacle}",
                "correct that first, or choose another target");
        }

        return problem is null
            ? Passed(server)
            : new(Name, CheckStatus.Warning, $"{problem}; {target.Name} will archive them after its promotion", Repair);
    }

    /// <summary>
    /// For a restart, after which the same server continues to archive. An older agent's shutdown waits for the archiver.
    /// </summary>
    internal static PreflightCheck BeforeRestart(NodeObservation primary, FailoverConfig options)
    {
        if (primary.Postgres is not { Archive: not null } server)
        {
            return Archiver(primary, options);
        }

        if (Problem(server, options, WaitLimit) is { } problem)
        {
            return new(Name, CheckStatus.Warning, problem, Repair);
        }

        return Passed(server);
    }

    /// <summary>For Test-PgCluster. A cluster that archives no WAL gets no check.</summary>
    internal static IEnumerable<PreflightCheck> Run(ClusterView view, FailoverConfig options)
    {
        foreach (var node in view.Nodes.Where(n => n.Postgres?.Archive?.Gap is not null))
        {
            yield return new("ArchiveGap", CheckStatus.Failed, $"{node.Name}: {node.Postgres!.Archive!.Gap}",
                "point-in-time recovery cannot cross this gap; take a new base backup, then delete that file");
        }

        if (view.Primary is not { Postgres: { } primary } || (primary.Archive is null && primary.ArchiveBacklog == 0))
        {
            yield break;
        }

        yield return Problem(primary, options, WaitLimit) is { } problem
            ? new(Name, primary.ArchiverFailing ? CheckStatus.Failed : CheckStatus.Warning, $"{view.Primary.Name}: {problem}", Repair)
            : Passed(primary);
        foreach (var node in view.Nodes.Where(n => n.Postgres is { Role: NodeRole.Standby, State: NodeState.Running }))
        {
            if (node.Postgres!.Archive is not { } archive)
            {
                yield return NotArchiving(node.Name);
            }
            else if (archive.Always && Problem(node.Postgres, options, WaitLimit) is { } own)
            {
                yield return new(Name, CheckStatus.Warning, $"{node.Name}: {own}", Repair);
            }
            else if (!archive.Always && archive.OldestWal > ArchiveRule.PositionFor(node.Postgres, primary))
            {
                yield return new(Name, CheckStatus.Warning,
                    $"{node.Name} lacks WAL that {view.Primary.Name} has not archived: a failover to it would leave a gap in the archive",
                    "let the archiver catch up; standbys keep such WAL only with rejoin.slots, up to rejoin.slot_wal_limit");
            }
        }
    }

    private static PreflightCheck NotArchiving(string standby) => new(Name, CheckStatus.Warning,
        $"{standby} has archive_mode = off, or its agent is too old to report it: a failover to it may leave a gap in the archive",
        "set archive_mode and archive_command on every node, and upgrade the agents");

    private static PreflightCheck Passed(PostgresStatus? server) => new(Name, CheckStatus.Passed, Waiting(server?.ArchiveBacklog ?? 0));

    private static string Waiting(int backlog) =>
        string.Create(CultureInfo.InvariantCulture, $"{backlog} WAL segments are waiting to be archived");

    private static string? Problem(PostgresStatus? server, FailoverConfig options, TimeSpan waitLimit) => server switch
    {
        { ArchiverFailing: true } => $"{Waiting(server.ArchiveBacklog)}, and the last archive_command failed",
        { ArchiveBacklog: var backlog } when backlog > options.MaxArchiveBacklog =>
            string.Create(CultureInfo.InvariantCulture, $"{Waiting(backlog)}; failover.max_archive_backlog is {options.MaxArchiveBacklog}"),
        { ArchiveWaitSeconds: { } seconds } when seconds > waitLimit.TotalSeconds =>
            string.Create(CultureInfo.InvariantCulture, $"{Waiting(server.ArchiveBacklog)}, the oldest for {seconds:0} s"),
        _ => null,
    };
}
