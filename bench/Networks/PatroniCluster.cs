using System.Net.Http.Json;
using System.Text.Json;

namespace PgCluster.Bench.Networks;

/// <summary>Debian's Patroni with its fastest settings. The clients find the primary themselves, with the same timeouts as ours.</summary>
internal sealed class PatroniCluster(Bed bed) : IContender
{
    private static readonly HttpClient Http = new(new SocketsHttpHandler { UseProxy = false, PooledConnectionLifetime = TimeSpan.Zero });

    public string Name { get; private set; } = "Patroni";

    public IReadOnlyList<string> Nodes { get; } = ["pg05", "pg06", "pg07"];

    public string DataDirectory => "/var/lib/postgresql/patroni";

    public string Password { get; } = Guid.NewGuid().ToString("n");

    public IReadOnlyList<Route> Routes =>
    [
        new("the servers", ClientDriver.Libpq,
            $"postgresql://app@{string.Join(',', Nodes.Select(node => Bed.AddressOf(node) + ":5432"))}/shop?sslmode=require"
            + "&target_session_attrs=read-write&connect_timeout=2&tcp_user_timeout=3100&keepalives_idle=1&keepalives_interval=1"),
    ];

    public async Task CreateAsync()
    {
        await bed.RunAsync("bed", ["boot", .. Nodes]);
        await Task.WhenAll(Nodes.Select(async node =>
        {
            await bed.RunAsync("scp", Path.Combine(AppContext.BaseDirectory, "patroni-host.sh"), $"{node}:");
            await bed.RunAsync("ssh", node, "sh", "patroni-host.sh", Bed.AddressOf(node), DataDirectory, Password);
        }));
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

    public async Task FailOverAsync(string from, string to)
    {
        // Patroni does not accept a chunked request.
        using var request = new StringContent(JsonSerializer.Serialize(new { leader = from, candidate = to }));
        using var response = await Http.PostAsync(UriOf(from, "switchover"), request, bed.Token);
        response.EnsureSuccessStatusCode();
    }

    private static Uri UriOf(string node, string path) => new($"http://{Bed.AddressOf(node)}:8008/{path}");
}
