using PgCluster.Adapters.Postgres;

namespace PgCluster.Hosts;

/// <summary>This host's PostgreSQL, used as the user postgres. That needs no password and no agent.</summary>
internal sealed class LocalServer(HostPlan plan)
{
    private NodeConfig Node => plan.Host.Node!;

    private int? Major => DataVersion.Read(Node.DataDirectory);

    public static string Literal(string text) =>
        $"E'{text.Replace(@"\", @"\\", StringComparison.Ordinal).Replace("'", "''", StringComparison.Ordinal)}'";

    public string Program(string name)
    {
        var configured = plan.Host.Config.Postgres.BinDirectory;
        var directory = configured.Length > 0 ? PostgresBinaries.Find(Major, configured) : HostPlatform.Paths.BinDirectoryOf(Major ?? 0);
        return Path.Combine(directory, name);
    }

    public async Task<bool> IsRunningAsync(CancellationToken cancellationToken) =>
        File.Exists(Program("pg_ctl")) && (await plan.TryAsync(Control("status"), cancellationToken)).ExitCode == 0;

    public async Task<bool> IsPrimaryAsync(CancellationToken cancellationToken) =>
        await QueryAsync("SELECT pg_is_in_recovery()", cancellationToken) == "f";

    public Task ReloadAsync(CancellationToken cancellationToken) => IfRunningAsync(Control("reload"), cancellationToken);

    public Task StopAsync(CancellationToken cancellationToken) =>
        IfRunningAsync(Control("stop", "--mode=fast", "--timeout=3600"), cancellationToken);

    /// <summary>Works while the server is stopped, too.</summary>
    public async Task<string> FindHbaFileAsync(CancellationToken cancellationToken)
    {
        var configDirectory = HostExport.ServerFolder(plan.Host) ?? Node.DataDirectory;
        var command = new ProgramCommand(Program("postgres"), ["-C", "hba_file", "-D", configDirectory]) { Account = plan.Account };
        return (await plan.RunAsync(command, cancellationToken)).Trim();
    }

    public async Task<string> QueryAsync(string sql, CancellationToken cancellationToken)
    {
        string[] connection = ["-h", FindSocketDirectory(), "-p", Invariant($"{Node.Port}"), "-d", "postgres"];
        var command = new ProgramCommand(Program("psql"), ["-XAtqw", "-v", "ON_ERROR_STOP=1", .. connection])
        {
            Account = plan.Account,
            Input = sql,
            Environment = new Dictionary<string, string?> { ["PGCONNECT_TIMEOUT"] = "10", ["PGOPTIONS"] = OwnSession.Options },
        };
        return (await plan.RunAsync(command, cancellationToken)).Trim();
    }

    public Task<string> VerifierAsync(string role, CancellationToken cancellationToken) =>
        QueryAsync($"SELECT rolpassword FROM pg_authid WHERE rolname = {Literal(role)}", cancellationToken);

    /// <summary>True if each role has this password.</summary>
    public async Task<bool> AcceptsAsync(Dictionary<string, string> passwords, CancellationToken cancellationToken)
    {
        foreach (var (role, password) in passwords)
        {
            if (ScramVerifier.Accepts(await VerifierAsync(role, cancellationToken), password) != true)
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>Line 5 of postmaster.pid has the running server's directory, which may be relative to the data directory.</summary>
    private string FindSocketDirectory()
    {
        var lines = DurableFile.ReadOrEmpty(Path.Combine(Node.DataDirectory, "postmaster.pid"), plan.Account).Split('\n');
        return lines is [_, _, _, _, { Length: > 0 } directory, ..]
            ? Path.Combine(Node.DataDirectory, directory)
            : HostPlatform.Paths.SocketDirectory;
    }

    private async Task IfRunningAsync(ProgramCommand command, CancellationToken cancellationToken)
    {
        if (await IsRunningAsync(cancellationToken))
        {
            await plan.RunAsync(command, cancellationToken);
        }
    }

    private ProgramCommand Control(params string[] arguments) =>
        new(Program("pg_ctl"), [.. arguments, "-D", Node.DataDirectory]) { Account = plan.Account };
}
