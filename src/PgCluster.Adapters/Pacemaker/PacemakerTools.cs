using System.Globalization;
using PgCluster.Adapters.Process;
using PgCluster.Engine.Managers.Pacemaker;

namespace PgCluster.Adapters.Pacemaker;

/// <summary>
/// Pacemaker through the tools that are installed beside it. What is asked goes to the tools as arguments, and no shell reads it. Whoever
/// runs them has to be root or in Pacemaker's group, <c>haclient</c>.
/// </summary>
internal sealed partial class PacemakerTools : IPacemaker
{
    /// <summary>Name of the lock file, as the resource agent ocf:heartbeat:pgsql has it.</summary>
    internal const string LockFile = "PGSQL.lock";

    // What crm_resource ends with when it does not know an option: EX_USAGE of sysexits.h.
    private const int Usage = 64;

    private readonly PacemakerConfig _options;
    private readonly TimeProvider _time;
    private readonly string _directory;

    /// <summary>Makes it; nothing is asked yet.</summary>
    /// <param name="options">The budgets.</param>
    /// <param name="time">Their clock.</param>
    /// <param name="directory">Where the tools are; empty to look for them as a shell does.</param>
    public PacemakerTools(PacemakerConfig options, TimeProvider time, string directory = "") =>
        (_options, _time, _directory) = (options, time, directory);

    public async Task<Cib> ReadAsync(CancellationToken cancellationToken) =>
        Cib.Parse(await QueryAsync("cibadmin", ["--query", "--local"], cancellationToken));

    public async Task<string> GetAddressAsync(string nodeId, CancellationToken cancellationToken)
    {
        var id = nodeId.TrimStart();
        if (id.Length == 0 || !id.All(char.IsAsciiDigit))
        {
            throw new PgClusterException(Reason.InvalidArgument, $"'{nodeId}' is not a valid Corosync node id: expected a number");
        }

        // Up to Corosync 3.0 it says nothing of a node that it does not know, and calls that a success.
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

    public async Task<IReadOnlyList<string>> SimulateMoveAsync(string group, string node, CancellationToken cancellationToken)
    {
        // On a copy: with this variable the tools work on a file in the place of the cluster.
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

    public bool HasLockFile(string temporaryDirectory) => File.Exists(Path.Combine(temporaryDirectory, LockFile));

    public void CreateLockFile(string temporaryDirectory) =>
        Change(temporaryDirectory, "create", path => DurableFile.Write(path, "", UnixFileMode.UserRead | UnixFileMode.UserWrite));

    public void RemoveLockFile(string temporaryDirectory) => Change(temporaryDirectory, "remove", File.Delete);

    private static void Change(string temporaryDirectory, string what, Action<string> change)
    {
        try
        {
            change(Path.Combine(temporaryDirectory, LockFile));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new PgClusterException(Reason.AccessDenied, $"could not {what} {LockFile} in {temporaryDirectory}: {e.Message}", e);
        }
    }

    /// <summary>Versions before 2.1 call the promoted role master, and later ones do not know that word any more.</summary>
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

/// <summary>The part of what <c>crm_simulate</c> prints that says what would be done.</summary>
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
