using PgCluster.Client;
using PgCluster.Engine.Configuration;

namespace PgCluster.Bench.Networks;

/// <summary>What New-PgCluster installs, with backups, a virtual address, and one more pooler on the application's host.</summary>
internal sealed class OurCluster(Bed bed) : IContender, IAsyncDisposable
{
    public const string ApplicationHost = "pg04";

    public string Name => "PgCluster";

    public IReadOnlyList<string> Nodes { get; } = ["pg01", "pg02", "pg03"];

    public string DataDirectory => "/var/lib/postgresql/shop";

    public string Password => File.ReadLines("shop/pgpass").Single(line => line.Contains(":app:", StringComparison.Ordinal)).Split(':')[^1];

    public IReadOnlyList<Route> Routes { get; private set; } = [];

    public ClusterConnection Client { get; private set; } = null!;

    public async Task CreateAsync()
    {
        Environment.SetEnvironmentVariable("BED_OPTIONS", $"--bind={Directory.CreateDirectory($"{Bed.Root}/backup")}:/mnt/backup");
        await bed.RunAsync("bed", ["boot", .. Nodes, ApplicationHost]);
        var own = $"{Bed.Repository}/artifacts/tools/pwsh";
        await bed.RunAsync(File.Exists(own) ? own : "pwsh", "-NoProfile", "-NonInteractive", "-Command", $"""
            $ErrorActionPreference, $ConfirmPreference = 'Stop', 'None'
            Import-Module '{Bed.Repository}/artifacts/module/PgCluster'
            New-PgCluster shop -Node {string.Join(',', Nodes)} -AllowFrom 10.0.0.0/24 -BackupRepository /mnt/backup/shop `
                -VirtualAddress 10.0.0.10
            Add-PgClusterNode {ApplicationHost} -Install -PoolerOnly
            """);
        Client = ClusterConnection.Open("shop/cluster.toml");
        Routes =
        [
            .. await RoutesAsync("the virtual address", []),
            .. await RoutesAsync("the application's pooler", [ApplicationHost]),
        ];
    }

    public Task<ClusterSummary?> FindSummaryAsync() => ClusterConnection.OrNullAsync(Client.GetClusterAsync(bed.Token));

    public async Task<string?> FindHealthyPrimaryAsync() =>
        await FindSummaryAsync() is { NodesRunning: 3, SynchronousStandbys.Count: 2, LockHolder: null } cluster
        && cluster.FailoverTime < NewClusterDefaults.Leader.Ttl
        && (await Client.PrepareAsync(new FailoverRequest(), bed.Token)).Plan.Refusal is null
            ? cluster.Primary
            : null;

    public async Task<string> FindVictimAsync() => (await Client.GetClusterAsync(bed.Token)).VirtualAddressHolder!;

    public async Task FailOverAsync(string from, string to)
    {
        var report = await (await Client.PrepareAsync(new FailoverRequest { Target = to }, bed.Token)).RunAsync(null, bed.Token);
        if (report.Outcome != OperationOutcome.Succeeded)
        {
            throw new InvalidOperationException($"the planned failover has the outcome {report.Outcome}: {report.Error}");
        }
    }

    public ValueTask DisposeAsync() => Client?.DisposeAsync() ?? ValueTask.CompletedTask;

    private Task<Route[]> RoutesAsync(string name, IReadOnlyList<string> poolers) =>
        Task.WhenAll(Enum.GetValues<ClientDriver>().Select(async driver => new Route(
            name, driver, (await Client.GetConnectionStringAsync(driver, null, "app", null, false, poolers, null, bed.Token)).Text)));
}
