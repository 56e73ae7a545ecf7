using PgCluster.Engine.Access;
using PgCluster.Engine.Features.Settings;

namespace PgCluster.Tests.Simulation.Postgres;

/// <summary>The managed settings. The simulated server has no pg_hba.conf, and no limits that a standby must match.</summary>
internal sealed class ConfigurationPort(ServerAccess access) : IServerConfiguration
{
    public ManagedFiles? Desired { get; set; }

    public async Task<SettingsStatus> ApplyAsync(CancellationToken cancellationToken)
    {
        await access.ConfigureAsync(c => Desired is { } files ? c with { Managed = Parse(files) } : c);
        var written = access.Server.Files.Configuration.Managed;
        if (access.Server.Postmaster is { } postmaster && postmaster.Configuration.Managed != written)
        {
            postmaster.Reload();
        }

        return new(written.Revision);
    }

    public async Task<NodeConfiguration> ReadAsync(IReadOnlyList<string> hosts, CancellationToken cancellationToken)
    {
        var postmaster = await access.ConnectAsync(cancellationToken);
        var loaded = postmaster.Configuration.Managed;
        return new(loaded.Revision, Describe(loaded, postmaster.SharedBuffers), "");
    }

    public Task<ServerLogins> ReadLoginsAsync(IReadOnlyList<string> excludedRoles, CancellationToken cancellationToken) =>
        throw new PgClusterException(Reason.NotSupportedHere, "the simulator has no roles");

    public async Task<SettingsTrial> TryAsync(ManagedFiles files, CancellationToken cancellationToken)
    {
        await Task.Delay(access.Server.Takes(100, 500), access.Caller.Clock, cancellationToken);
        var tried = Parse(files);
        return access.Server.HasConfigurationError
            ? new("syntax error in postgresql.conf")
            : new(Error: null) { Settings = Describe(tried, tried.SharedBuffers) };
    }

    public Task<IReadOnlyList<string>> ResetAlteredAsync(IReadOnlyList<string> names, bool dryRun, CancellationToken cancellationToken) =>
        Task.FromResult<IReadOnlyList<string>>([]);

    public Task<StandbyLimitFacts> ReadLimitsAsync(CancellationToken cancellationToken) =>
        Task.FromResult(new StandbyLimitFacts(new Dictionary<string, long>(), new Dictionary<string, long>(), AreRaised: false));

    private static ManagedSettings Parse(ManagedFiles files) => new(
        files.Revision, files.Values.GetValueOrDefault("work_mem", ManagedSettings.Default.WorkMem),
        files.Values.GetValueOrDefault("shared_buffers", ManagedSettings.Default.SharedBuffers));

    private static Dictionary<string, ServerSetting> Describe(ManagedSettings file, string sharedBuffers) => new()
    {
        ["hba_file"] = new("pg_hba.conf", SettingSource.Default),
        ["work_mem"] = new(file.WorkMem, SettingSource.Cluster) { FileValue = file.WorkMem, Type = "string", Context = "user" },
        ["shared_buffers"] = new(sharedBuffers, SettingSource.Cluster)
        {
            FileValue = file.SharedBuffers,
            Type = "string",
            Context = "postmaster",
            PendingRestart = sharedBuffers != file.SharedBuffers,
        },
    };
}
