using System.Globalization;
using PgCluster.Adapters.Process;
using PgCluster.Engine.Managers.Pacemaker;

namespace PgCluster.Adapters.Pacemaker;

/// <summary>Runs Pacemaker's command-line tools, without a shell. Requires root or membership in the group <c>haclient</c>.</summary>
internal sealed partial class PacemakerTools : IPacemaker
{
    /// <summary>The lock file of the resource agent ocf:heartbeat:pgsql.</summary>
    internal const string LockFile = "PGSQL.lock";

    // The exit code of crm_resource for an unknown option (EX_USAGE).
    private const int Usage = 64;

    private readonly PacemakerConfig _options;
    private readonly TimeProvider _time;
    private readonly string _directory;

    /// <param name="directory">The directory of the tools; empty to search PATH.</param>
    public PacemakerTools(PacemakerConfig options, TimeProvider time, string directory = "")
    {
        _options = options;
        _time = time;
        _directory = directory;
    }

    public async Task<Cib> ReadAsync(CancellationToken cancellationToken) =>
        Cib.Parse(await QueryAsync("cibadmin", ["--query", "--local"], cancellationToken));

    public async Task<string> GetAddressAsync(string nodeId, CancellationToken cancellationToken)
    {
        var id = nodeId.TrimStart();
        if (id.Length == 0 || !id.All(char.IsAsciiDigit))
        {
            throw new PgClusterException(Reason.InvalidArgument, $"'{nodeId}' is not a valid Corosync node id: expected a number");
        }

        // Up to Corosync 3.0, the tool prints nothing for an unknown node, and succeeds.
        return (await QueryAsync("corosync-cfgtool", ["-a", id], cancellationToken)).Trim()
            .Split([' ', '\n'], 2)[0] is { Length: > 0 } address
            ? address
            : throw new PgClusterException(
                Reason.PacemakerUnavailable,
                $"Corosync has no address for node {id}; add the node to [[nodes]], or check corosync-cfgtool -s");
    }

    public Task MoveAsync(string group, string node, TimeSpan lifetime, CancellationToken cancellationToken) => MoveAsync(
        [
            "--resource", group, "--node", node, "--lifetime",
            string.Create(CultureInfo.InvariantCulture, $"PT{Math.Ceiling(lifetime.TotalSeconds):0}S")
        ],
        new Dictionary<string, string?>(), cancellationToken);

    public Task ClearAsync(string group, CancellationToken cancellationToken) =>
        OrderAsync("crm_resource", ["--clear", "--resource", group], cancellationToken);

    public Task RefreshAsync(string resource, string node, CancellationToken cancellationToken) =>
        OrderAsync("crm_resource", ["--refresh", "--resource", resource, "--node", node], cancellationToken);

    public async Task<bool> IsStartPlannedAsync(string resource, string node, CancellationToken cancellationToken)
    {
        // The scheduler can take longer than a query on a host that has just booted.
        var result = await RunAsync("crm_simulate", ["--simulate", "--live-check"], [], _options.CommandTimeout, cancellationToken);
        return Check("crm_simulate", result).Split('\n').Any(IsStart);

        // The summary of the transition omits a start that is in progress, so this reads the executed actions.
        bool IsStart(string line) =>
            line.Split(' ', StringSplitOptions.RemoveEmptyEntries) is ["*", "Resource", "action:", var instance, "start", "on", var host]
            && instance.Split(':')[0] == resource
            && host == node;
    }

    public async Task<IReadOnlyList<string>> SimulateMoveAsync(string group, string node, CancellationToken cancellationToken)
    {
        using var root = DaemonRights.AsRoot();

        // CIB_file makes the tools work on a copy of the CIB instead of the cluster.
        var copy = Path.GetTempFileName();
        try
        {
            await File.WriteAllTextAsync(copy, await QueryAsync("cibadmin", ["--query", "--local"], cancellationToken), cancellationToken);
            await MoveAsync(
                ["--resource", group, "--node", node], new Dictionary<string, string?> { ["CIB_file"] = copy }, cancellationToken);
            return TransitionSummary.Read(await QueryAsync("crm_simulate", ["--simulate", "--xml-file", copy], cancellationToken));
        }
        finally
        {
            File.Delete(copy);
        }
    }

    public Task SetMaintenanceAsync(bool on, CancellationToken cancellationToken) =>
        OrderAsync(
            "crm_attribute", ["--type", "crm_config", "--name", "maintenance-mode", .. on ? (string[])["--update", "true"] : ["--delete"]],
            cancellationToken);

    public Task SetStandbyAsync(string node, bool on, CancellationToken cancellationToken) =>
        OrderAsync(
            "crm_attribute", ["--node", node, "--name", "standby", .. on ? (string[])["--update", "on"] : ["--delete"]], cancellationToken);

    public bool HasLockFile(string temporaryDirectory)
    {
        var path = Path.Combine(temporaryDirectory, LockFile);
        using var rights = ConfiguredRights.At(path);
        return File.Exists(path);
    }

    public void CreateLockFile(string temporaryDirectory) =>
        Change(temporaryDirectory, "create", path => DurableFile.Write(path, "", UnixFileMode.UserRead | UnixFileMode.UserWrite));

    public void RemoveLockFile(string temporaryDirectory) => Change(temporaryDirectory, "remove", File.Delete);

    private static void Change(string temporaryDirectory, string what, Action<string> change)
    {
        try
        {
            var path = Path.Combine(temporaryDirectory, LockFile);
            using var rights = ConfiguredRights.At(path);
            change(path);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new PgClusterException(Reason.AccessDenied, $"could not {what} {LockFile} in {temporaryDirectory}: {e.Message}", e);
        }
    }

    /// <summary>Versions before 2.1 call the promoted role master. Later versions reject that name.</summary>
    private async Task MoveAsync(string[] what, Dictionary<string, string?> environment, CancellationToken cancellationToken)
    {
        var result = await RunAsync(
            "crm_resource", ["--move", "--promoted", .. what], environment, _options.CommandTimeout, cancellationToken);
        if (result.ExitCode == Usage)
        {
            result = await RunAsync(
                "crm_resource", ["--move", "--master", .. what], environment, _options.CommandTimeout, cancellationToken);
        }

        Check("crm_resource", result);
    }

    private async Task<string> QueryAsync(string tool, IReadOnlyList<string> arguments, CancellationToken cancellationToken) =>
        Check(tool, await RunAsync(tool, arguments, new Dictionary<string, string?>(), _options.QueryTimeout, cancellationToken));

    private async Task OrderAsync(string tool, IReadOnlyList<string> arguments, CancellationToken cancellationToken) =>
        Check(tool, await RunAsync(tool, arguments, new Dictionary<string, string?>(), _options.CommandTimeout, cancellationToken));

    private async Task<ProgramResult> RunAsync(
        string tool, IReadOnlyList<string> arguments, Dictionary<string, string?> environment, TimeSpan timeout,
        CancellationToken cancellationToken)
    {
        using var root = DaemonRights.AsRoot();
        try
        {
            return await ProgramRunner.RunAsync(
                new ProgramCommand(Path.Combine(_directory, tool), arguments) { Environment = environment }, timeout, _time,
                cancellationToken);
        }
        catch (PgClusterException e) when (e.Reason == Reason.StepTimeout)
        {
            throw new PgClusterException(Reason.PacemakerUnavailable, e.Message, e);
        }
    }

    private static string Check(string tool, ProgramResult result) => result.ExitCode == 0
        ? result.Output
        : throw new PgClusterException(
            Reason.PacemakerUnavailable,
            string.Create(
                CultureInfo.InvariantCulture,
                $"'{tool}' failed with exit code {result.ExitCode}: "
                    + $"{(result.Error.Length > 0 ? result.Error : result.Output).Trim().ReplaceLineEndings("; ")}"));
}

/// <summary>The planned actions in the output of <c>crm_simulate</c>.</summary>
internal static class TransitionSummary
{
    private const string Heading = "Transition Summary:";

    /// <summary>A line for each action, without bullet and padding; none when nothing would be done.</summary>
    public static IReadOnlyList<string> Read(string output) =>
    [
        .. output.ReplaceLineEndings("\n").Split('\n')
            .SkipWhile(line => !line.TrimStart().StartsWith(Heading, StringComparison.Ordinal)).Skip(1)
            .TakeWhile(line => line.StartsWith(' '))
            .Select(line => string.Join(' ', line.TrimStart(' ', '*').Split(' ', StringSplitOptions.RemoveEmptyEntries))),
    ];
}
