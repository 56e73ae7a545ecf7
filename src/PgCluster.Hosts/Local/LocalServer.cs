using PgCluster.Adapters.Postgres;

namespace PgCluster.Hosts;

/// <summary>This host's PostgreSQL, used as the user postgres. That needs no password and no agent.</summary>
internal sealed class LocalServer(HostPlan plan)
{
    public const string SocketDirectory = "/var/run/postgresql";

    private NodeConfig Node => plan.Host.Node!;

    private int? Major => DebianCluster.ReadDataVersion(Node.DataDirectory);

    public static string Literal(string text) =>
        $"E'{text.Replace(@"\", @"\\", StringComparison.Ordinal).Replace("'", "''", StringComparison.Ordinal)}'";

    public string Program(string name) => Path.Combine(
        plan.Host.Config.Postgres.BinDirectory is { Length: > 0 } directory
            ? PostgresBinaries.Find(Major, directory)
            : ClusterBlueprint.BinDirectoryOf(Major ?? 0),
        name);

    public async Task<bool> IsRunningAsync(CancellationToken cancellationToken) =>
        File.Exists(Program("pg_ctl")) && (await plan.TryAsync(Control("status"), cancellationToken)).ExitCode == 0;

    public async Task<bool> IsPrimaryAsync(CancellationToken cancellationToken) =>
        await QueryAsync("SELECT pg_is_in_recovery()", cancellationToken) == "f";

    public Task ReloadAsync(CancellationToken cancellationToken) => IfRunningAsync(Control("reload"), cancellationToken);

    public Task StopAsync(CancellationToken cancellationToken) =>
        IfRunningAsync(Control("stop", "--mode=fast", "--timeout=3600"), cancellationToken);

    /// <summary>Works while the server is stopped, too.</summary>
    public async Task<string> FindHbaFileAsync(CancellationToken cancellationToken) => (await plan.RunAsync(
        new(Program("postgres"),
            ["-C", "hba_file", "-D", HostExport.ServerFolder(plan.Host) ?? Node.DataDirectory]) { Account = plan.Account },
        cancellationToken)).Trim();

    public async Task<string> QueryAsync(string sql, CancellationToken cancellationToken) => (await plan.RunAsync(
        new(Program("psql"), ["-XAtqw", "-v", "ON_ERROR_STOP=1", "-h", SocketDirectory, "-p", Invariant($"{Node.Port}"), "-d", "postgres"])
        {
            Account = plan.Account,
            Input = sql,
            Environment = new Dictionary<string, string?> { ["PGCONNECT_TIMEOUT"] = "10", ["PGOPTIONS"] = OwnSession.Options },
        },
        cancellationToken)).Trim();

    public Task<string> VerifierAsync(string role, CancellationToken cancellationToken) =>
        QueryAsync($"SELECT rolpassword FROM pg_authid WHERE rolname = {Literal(role)}", cancellationToken);

    public async Task<bool> AcceptsAsync(Dictionary<string, string> passwords, CancellationToken cancellationToken) =>
        (await Task.WhenAll(passwords.Select(async p => ScramVerifier.Accepts(await VerifierAsync(p.Key, cancellationToken), p.Value))))
        .All(isAccepted => isAccepted == true);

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
