using Npgsql;
using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Switchover;

/// <summary>A move between two databases of one ordinary role.</summary>
internal sealed class Trapped(PublishingServers servers, Move move, string owner) : IAsyncDisposable
{
    public Move Move => move;

    public string Owner => owner;

    public OwnerTraps Traps { get; } = new(owner);

    public static async Task<Trapped> CreateAsync(PublishingServers servers, SwitchoverEngine engine, TrapKinds kinds, string schema)
    {
        var owner = $"owner_{Guid.NewGuid():N}";
        await servers.Source.ExecuteAsync($"CREATE ROLE {owner} LOGIN");
        await servers.Target.ExecuteAsync($"CREATE ROLE {owner} LOGIN");
        var trapped = new Trapped(servers, await Move.CreateAsync(servers, engine, "SELECT", like: $"OWNER {owner}"), owner);
        await trapped.SetAsync(servers.Source, kinds, schema);
        return trapped;
    }

    public Task SetOnTargetAsync(TrapKinds kinds, string schema) => SetAsync(servers.Target, kinds, schema);

    public Task OnSourceAsync(string sql) => RunAsync(servers.Source, sql);

    public Task OnTargetAsync(string sql) => RunAsync(servers.Target, sql);

    public Task<NpgsqlConnection> ConnectAsync(PostgresInstance server) => SwitchoverServers.ConnectAsync(
        $"{SwitchoverServers.Uri(server, move.Name, owner)}?options=-csearch_path%3Dpg_catalog", "owner");

    /// <summary>Creates another ordinary role on both servers, with the table public.secret on the source.</summary>
    public async Task<string> AddOwnerAsync()
    {
        var other = $"other_{owner}";
        await servers.Source.ExecuteAsync($"CREATE ROLE {other}");
        await servers.Target.ExecuteAsync($"CREATE ROLE {other}");
        await move.OnSourceAsync($"CREATE TABLE public.secret (id int PRIMARY KEY); ALTER TABLE public.secret OWNER TO {other}");
        return other;
    }

    public async ValueTask DisposeAsync()
    {
        // The comparison of the dumps runs as an ordinary superuser session.
        await servers.Source.ExecuteAsync($"ALTER DATABASE {move.Name} RESET ALL");
        await servers.Target.ExecuteAsync($"ALTER DATABASE {move.Name} RESET ALL");
        await move.DisposeAsync();
    }

    private async Task SetAsync(PostgresInstance server, TrapKinds kinds, string schema)
    {
        await using var session = await ConnectAsync(server);
        await Traps.SetAsync(session, kinds);
        await OwnerTraps.RunAsync(session, schema);
    }

    private async Task RunAsync(PostgresInstance server, string sql)
    {
        await using var session = await ConnectAsync(server);
        await OwnerTraps.RunAsync(session, sql);
    }
}
