using System.Net.Http.Json;
using System.Text.Json;

namespace PgCluster.Bench.Networks;

/// <summary>
/// Debian's Patroni with its fastest settings. Half of the clients use PgBouncer and HAProxy on the application's host. The others find
/// the primary themselves, and all use libpq, because JDBC and Npgsql would not notice a lost host.
/// </summary>
internal sealed class PatroniCluster(Bed bed) : IContender
{
    private const string Pooled = "the application's pooler";
    private const string Pooler = OurCluster.ApplicationHost + ":7432";

    private static readonly HttpClient Http = new(new SocketsHttpHandler { UseProxy = false, PooledConnectionLifetime = TimeSpan.Zero });

    public string Name { get; private set; } = "Patroni";

    public IReadOnlyList<string> Nodes { get; } = ["pg05", "pg06", "pg07"];

    public string DataDirectory => "/var/lib/postgresql/patroni";

    public string Password { get; } = Guid.NewGuid().ToString("n");

    public IReadOnlyList<Route> Routes =>
    [
        .. Enumerable.Repeat(new Route("the servers", ClientDriver.Libpq, DirectUri), 3),
        new(Pooled, ClientDriver.Libpq, $"postgresql://app@{Pooler}/shop?sslmode=require"),
        new(Pooled, ClientDriver.Jdbc, $"jdbc:postgresql://{Pooler}/shop?user=app&sslmode=require&prepareThreshold=0"),
        new(Pooled, ClientDriver.Npgsql, $"Host={Pooler};Database=shop;Username=app;SSL Mode=Require;No Reset On Close=true"),
    ];

    private string DirectUri =>
        $"postgresql://app@{string.Join(',', Nodes.Select(node => Bed.AddressOf(node) + ":5432"))}/shop?sslmode=require"
        + "&target_session_attrs=read-write&connect_timeout=2&tcp_user_timeout=3100&keepalives_idle=1&keepalives_interval=1";

    public async Task CreateAsync()
    {
        await bed.RunAsync("bed", ["boot", .. Nodes, OurCluster.ApplicationHost]);
        await Task.WhenAll(Nodes.Select(node => RunScriptAsync(node, "patroni-host.sh", Bed.AddressOf(node), DataDirectory, Password)));
        await bed.UntilAsync("Patroni is healthy", async () => await FindHealthyPrimaryAsync() is not null);
        var secret = await bed.RunAsync(
            "ssh", Nodes[0], "runuser -u postgres -- psql -XAtc \"SELECT passwd FROM pg_shadow WHERE usename = 'app'\"");
        await RunScriptAsync(OurCluster.ApplicationHost, "patroni-pooler.sh", $"'{secret.Trim()}'");
        Name += " " + (await bed.RunAsync("ssh", Nodes[0], "patroni", "--version")).Trim().Split(' ')[^1];
    }

    public async Task<string?> FindHealthyPrimaryAsync()
    {
        try
        {
            var members = (await Http.GetFromJsonAsync<JsonElement>(UriOf(Nodes[1], "cluster"), bed.Token)).GetProperty("members")
                .EnumerateArray()
                .Select(m => (Name: $"{m.GetProperty("name")}", State: $"{m.GetProperty("role")} {m.GetProperty("state")}"))
                .OrderBy(member => member.State, StringComparer.Ordinal);
            return members.ToArray() is [(var leader, "leader running"), (_, "quorum_standby streaming"), (_, "quorum_standby streaming")]
                ? leader
                : null;
        }
        catch (Exception e) when (e is HttpRequestException or KeyNotFoundException)
        {
            return null;
        }
    }

    public Task<string> FindVictimAsync() => Task.FromResult(Nodes[0]);

    public async Task FailOverAsync(string from, string to)
    {
        // Patroni does not accept a chunked request.
        using var request = new StringContent(JsonSerializer.Serialize(new { leader = from, candidate = to }));
        using var response = await Http.PostAsync(UriOf(from, "switchover"), request, bed.Token);
        response.EnsureSuccessStatusCode();
    }

    private async Task RunScriptAsync(string host, string script, params string[] arguments)
    {
        await bed.RunAsync("scp", Path.Combine(AppContext.BaseDirectory, script), $"{host}:");
        await bed.RunAsync("ssh", [host, "sh", script, .. arguments]);
    }

    private static Uri UriOf(string node, string path) => new($"http://{Bed.AddressOf(node)}:8008/{path}");
}
