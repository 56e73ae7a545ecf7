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
        await InstallAsync([ApplicationHost], $"Add-PgClusterNode {ApplicationHost} -Install -PoolerOnly");
        Routes = [.. await RoutesAsync("the virtual address", []), .. await RoutesAsync("the application's pooler", [ApplicationHost])];
    }

    /// <summary>Without the application's pooler. The route has the name of its site.</summary>
    public async Task CreateFirstSiteAsync()
    {
        await InstallAsync([], "");
        Routes = await RoutesAsync(SiteConfig.Main, []);
    }

    public async Task AddSiteAsync(string site, string[] nodes, string witness)
    {
        await bed.RunAsync("bed", ["boot", .. nodes, witness]);
        await Client.DisposeAsync();
        await RunScriptAsync($"""
            Connect-PgCluster shop/cluster.toml
            Add-PgClusterNode {nodes[0]} -Install -Site {site}
            Add-Content shop/cluster.toml '[[sites]]', 'name = "{site}"', 'virtual_address = "10.0.0.20"'
            {string.Join('\n', nodes.Skip(1).Select(node => $"Add-PgClusterNode {node} -Install -Site {site}"))}
            Add-PgClusterNode {witness} -Install -Witness
            """);
        Routes = [.. await RoutesAsync(SiteConfig.Main, [], SiteConfig.Main), .. await RoutesAsync(site, [], site)];
    }

    public Task<ClusterSummary?> FindSummaryAsync() => ClusterConnection.OrNullAsync(Client.GetClusterAsync(bed.Token));

    public async Task<string?> FindHealthyPrimaryAsync() =>
        await FindSummaryAsync() is { NodesRunning: 3, SynchronousStandbys.Count: 2, LockHolder: null } cluster
        && cluster.FailoverTime < NewClusterDefaults.Leader.Ttl
        && (await Client.PrepareAsync(new FailoverRequest(), bed.Token)).Plan.Refusal is null
            ? cluster.Primary
            : null;

    public async Task<string> FindVictimAsync() => (await Client.GetClusterAsync(bed.Token)).VirtualAddressHolder!;

    public Task FailOverAsync(string from, string to) => FailOverAsync(new() { Target = to });

    public async Task FailOverAsync(FailoverRequest request)
    {
        var report = await (await Client.PrepareAsync(request, bed.Token)).RunAsync(null, bed.Token);
        if (report.Outcome != OperationOutcome.Succeeded)
        {
            foreach (var step in report.Steps)
            {
                BenchOutput.Progress($"{step}: {step.Detail}");
            }

            await bed.PrintJournalsAsync();
            throw new InvalidOperationException($"the planned failover has the outcome {report.Outcome}: {report.Error}");
        }
    }

    public ValueTask DisposeAsync() => Client?.DisposeAsync() ?? ValueTask.CompletedTask;

    private async Task InstallAsync(string[] otherHosts, string script)
    {
        Environment.SetEnvironmentVariable("BED_OPTIONS", $"--bind={Directory.CreateDirectory($"{Bed.Root}/backup")}:/mnt/backup");
        await bed.RunAsync("bed", ["boot", .. Nodes, .. otherHosts]);
        await RunScriptAsync($"""
            New-PgCluster shop -Node {string.Join(',', Nodes)} -AllowFrom 10.0.0.0/24 -BackupRepository /mnt/backup/shop `
                -VirtualAddress 10.0.0.10
            {script}
            """);
    }

    /// <summary>Opens <see cref="Client"/> with the configuration that the script leaves.</summary>
    private async Task RunScriptAsync(string script)
    {
        var own = $"{Bed.Repository}/artifacts/tools/pwsh";
        await bed.RunAsync(File.Exists(own) ? own : "pwsh", "-NoProfile", "-NonInteractive", "-Command", $"""
            $ErrorActionPreference, $ConfirmPreference = 'Stop', 'None'
            Import-Module '{Bed.Repository}/artifacts/module/PgCluster'
            {script}
            """);
        Client = ClusterConnection.Open("shop/cluster.toml");
    }

    private Task<Route[]> RoutesAsync(string name, IReadOnlyList<string> poolers, string? site = null) =>
        Task.WhenAll(Enum.GetValues<ClientDriver>().Select(async driver => new Route(
            name, driver, (await Client.GetConnectionStringAsync(driver, null, "app", null, false, poolers, site, bed.Token)).Text)));
}
