using Npgsql;
using PgCluster.Adapters.Postgres;
using PgCluster.Adapters.Process;
using PgCluster.Engine.Access;
using PgCluster.Engine.Features.Settings;
using PgCluster.Engine.Replication;

namespace PgCluster.Adapters.Settings;

/// <summary>The cluster's settings, pg_hba.conf rules and user name maps on the local server.</summary>
internal sealed class ServerConfiguration(
    ServerInstance server, PostmasterTracker tracker, ServerSettings settings, ManagedFileWriter writer, LoginReader logins)
    : IServerConfiguration
{
    // True at first, because the previous agent may have ended between a write and its reload.
    private bool _needsReload = true;

    public ManagedFiles? Desired { get => writer.Desired; set => writer.Desired = value; }

    public async Task<SettingsStatus> ApplyAsync(CancellationToken cancellationToken)
    {
        var (status, writes) = await writer.CompareAsync(cancellationToken);
        if (writes.Count > 0)
        {
            _needsReload = true;
            using var gate = await server.EnterGateAsync(cancellationToken);
            await writer.Write_NeedsGateAsync(cancellationToken);
            (status, _) = await writer.CompareAsync(cancellationToken);
        }

        // A postmaster that has no pid file yet may not have a signal handler either.
        if (_needsReload && tracker.Find() is { } postmaster && PostmasterFile.Read(server.Options.DataDirectory)?.Pid == postmaster.Pid)
        {
            _needsReload = !postmaster.Signal(UnixSignal.Hangup);
        }

        return status;
    }

    public async Task<NodeConfiguration> ReadAsync(IReadOnlyList<string> hosts, CancellationToken cancellationToken)
    {
        using var limit = new TimeLimit(NodeInspection.StepTimeout, server.Time, cancellationToken);
        try
        {
            await using var sql = new PostgresConnection(server.Options, server.Time, server.Logger);
            NodeConfiguration configuration;
            await using (var connection = await sql.OpenAsync(limit.Token))
            {
                configuration = await ConfigurationQuery.ReadAsync(connection, limit.Token);
                var maps = await ReadMapsAsync(connection, configuration.Settings["ident_file"].Value, limit.Token);
                configuration = configuration with { MapFile = maps };
            }

            var (errors, _) = await ConfigurationCheck.RunAsync(
                text => sql.ScalarAsync(text, NodeInspection.StepTimeout, limit.Token), () => Task.FromResult<string?>(null));
            var access = new ManagedFile(configuration.Settings["hba_file"].Value, server.Owner, server.Time).Text;
            var addresses = await HostAddresses.FindAsync(
                hosts.Union(HostsIn(access)), server.Options.ConnectTimeout, server.Time, limit.Token);
            return configuration with
            {
                Errors = errors,
                AccessFile = access,
                Addresses = addresses.ToDictionary(
                    host => host.Key, IReadOnlyList<string> (host) => [.. host.Value.Select(a => a.ToString())]),
            };
        }
        catch (Exception e) when (e is NpgsqlException or TimeoutException or IOException or UnauthorizedAccessException
            or OperationCanceledException && !cancellationToken.IsCancellationRequested)
        {
            throw server.Unavailable("did not return its configuration to a new session", e);
        }
    }

    public Task<ServerLogins> ReadLoginsAsync(IReadOnlyList<string> excludedRoles, CancellationToken cancellationToken) =>
        logins.ReadAsync(excludedRoles, cancellationToken);

    public Task<SettingsTrial> TryAsync(ManagedFiles files, CancellationToken cancellationToken) =>
        new ConfigurationTrial(server, files).RunAsync(cancellationToken);

    public Task<IReadOnlyList<string>> ResetAlteredAsync(IReadOnlyList<string> names, bool dryRun, CancellationToken cancellationToken) =>
        settings.ResetAlteredAsync(names, dryRun, cancellationToken);

    public async Task<StandbyLimitFacts> ReadLimitsAsync(CancellationToken cancellationToken)
    {
        var (needed, configured) = await settings.ReadLimitsAsync(cancellationToken);
        var arguments = DurableFile.ReadOrEmpty(server.InData("postmaster.opts"), server.Owner);
        return new(needed, configured, StandbyLimits.Names.Any(name => arguments.Contains($"\"--{name}=", StringComparison.Ordinal)));
    }

    private async Task<UserMapFile> ReadMapsAsync(NpgsqlConnection connection, string path, CancellationToken cancellationToken)
    {
        var file = new UserMapReader(server.Major, server.Owner, server.Time).Read(path);
        if (file.Lines is not [_, ..] lines)
        {
            return file;
        }

        return file with { Error = await UserMapQuery.FindFileErrorAsync(connection, lines, cancellationToken) };
    }

    private static IEnumerable<string> HostsIn(string accessFile)
    {
        try
        {
            return HbaRule.ParseFile(accessFile).Select(rule => rule.HostName).OfType<string>();
        }
        catch (FormatException)
        {
            // The operation that needs the rules reports this.
            return [];
        }
    }
}
