using System.Globalization;
using PgCluster.Engine.Nodes;

namespace PgCluster.Adapters.Postgres;

/// <summary>Asks systemd about the units that start or stop a node's agent and server.</summary>
/// <param name="agentUnit">The agent's unit; null outside of one.</param>
internal sealed class SystemdUnits(string dataDirectory, string? agentUnit, TimeProvider time)
{
    private const string Properties = "--property=Id,LoadState,UnitFileState,WantedBy,ExecStop,ExecStopPost,Restart,MainPID,Environment";
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    /// <summary>Null without systemd, and for a server that it has nothing to do with, such as a playground's.</summary>
    /// <param name="serverUnit">The unit in whose cgroup the postmaster runs, unless that is the agent's.</param>
    internal async Task<HostUnits?> ReadAsync(int postmaster, string? serverUnit, CancellationToken cancellationToken)
    {
        var debian = Directory.Exists("/run/systemd/system") ? DebianCluster.Find(dataDirectory) : null;
        if (!Directory.Exists("/run/systemd/system") || (agentUnit is null && serverUnit is null && debian is null))
        {
            return null;
        }

        // The names that Red Hat, SUSE and the PostgreSQL project's RPM packages use.
        var major = PostgresBinaries.ReadMajor(dataDirectory)?.ToString(CultureInfo.InvariantCulture);
        string?[] names = [agentUnit, serverUnit, debian?.Unit, "postgresql.service", $"postgresql-{major}.service"];
        try
        {
            var command = new ProgramCommand("systemctl", ["show", Properties, "--", .. names.OfType<string>().Distinct()]);
            var shown = await ProgramRunner.RunCheckedAsync(command, Reason.MissingProgram, Timeout, time, cancellationToken).ConfigureAwait(false);
            return Parse(shown, postmaster, serverUnit, debian?.Unit) with { StartMode = debian?.StartMode };
        }
        catch (PgClusterException e)
        {
            return new HostUnits { Unread = e.Message.ReplaceLineEndings(" ") };
        }
    }

    /// <param name="shown">The output of systemctl show: a paragraph of NAME=VALUE lines for each unit.</param>
    internal HostUnits Parse(string shown, int postmaster, string? serverUnit, string? debianUnit)
    {
        var units = shown.Split("\n\n", StringSplitOptions.RemoveEmptyEntries).Select(paragraph => new Shown(paragraph.Split('\n'))).ToList();
        if (new[] { agentUnit, debianUnit }.FirstOrDefault(name => name is not null && Find(name) is null) is { } missing)
        {
            return new HostUnits { Unread = $"systemctl show did not describe {missing}" };
        }

        // A server that was started by hand may be in the cgroup of sshd or cron, which take no notice of its end.
        var keeper = Find(serverUnit) is { } unit && unit["MainPID"] == postmaster.ToString(CultureInfo.InvariantCulture) ? unit : null;
        return new HostUnits
        {
            Agent = Find(agentUnit)?.Describe(),
            Keeper = keeper?.Describe(),
            Debian = Find(debianUnit)?.Describe(),
            Others = [.. units.Where(u => u["Id"] != debianUnit && u["Id"] != agentUnit && (u == keeper || NamesData(u))).Select(u => u.Describe())],
        };

        Shown? Find(string? name) => units.Find(u => u["Id"] == name);
    }

    private bool NamesData(Shown unit) => unit["Environment"].Split(' ').Select(word => word.Split('=', 2))
        .Any(pair => pair is ["PGDATA", var directory] && Posix.IsSameFile(directory, dataDirectory));

    private sealed class Shown(string[] lines)
    {
        internal string this[string property] =>
            lines.FirstOrDefault(line => line.StartsWith(property + "=", StringComparison.Ordinal))?[(property.Length + 1)..] ?? "";

        internal SystemdUnit Describe() => new(
            this["Id"],
            this["UnitFileState"] == "enabled" || (this["UnitFileState"] is "static" or "generated" && this["WantedBy"].Length > 0),
            this["LoadState"] == "masked" && this["UnitFileState"] != "masked-runtime",
            this["ExecStop"].Length > 0 || this["ExecStopPost"].Length > 0 || this["Restart"] is not ("no" or ""));
    }
}
