using PgCluster.Adapters.Process;
using PgCluster.Engine.Poolers;

namespace PgCluster.Adapters.PgBouncer;

/// <summary>Collects the facts for <see cref="PoolerDefects"/>. It runs on the pooler's host.</summary>
/// <param name="configFile">PgBouncer's configuration, whose owner reads the files that PgBouncer names.</param>
internal sealed class DefectCheck(string pooler, IPoolerConsole console, string configFile = "")
{
    private const string PackagedProgram = "/usr/sbin/pgbouncer";

    public async Task<IReadOnlyList<PreflightCheck>> RunAsync(CancellationToken cancellationToken)
    {
        using var rights = ConfiguredRights.OfOwner(configFile);
        try
        {
            var running = await console.ShowConfigAsync(cancellationToken);
            var hasRules = running.Setting("auth_type") == "hba";
            var rules = hasRules ? await File.ReadAllTextAsync(running.Setting("auth_hba_file"), cancellationToken) : "";
            var backports = RunsPackagedProgram(running) ? DebianChangelog.ReadAdvisories("pgbouncer") : [];
            return new PoolerDefects(pooler, running, rules, backports).Check();
        }
        catch (Exception e) when (e is PgClusterException or IOException or UnauthorizedAccessException or InvalidDataException)
        {
            return [PoolerDefects.Unknown(pooler, e.Message)];
        }
    }

    /// <summary>False for another build, and for a process that began before the package was upgraded.</summary>
    private static bool RunsPackagedProgram(PoolerSetup running)
    {
        var socket = $"{running.Setting("unix_socket_dir").TrimEnd('/')}/.s.PGSQL.{running.Setting("listen_port")}";
        if (SocketOwners.FindListening(socket) is not { } listening)
        {
            return false;
        }

        return Posix.IsSameFile(FormattableString.Invariant($"/proc/{SocketOwners.Find(listening)}/exe"), PackagedProgram);
    }
}
