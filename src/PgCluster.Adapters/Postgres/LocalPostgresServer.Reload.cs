using Npgsql;
using PgCluster.Adapters.Process;
using PgCluster.Engine.Nodes;

namespace PgCluster.Adapters.Postgres;

/// <content>Settings that are applied by a reload, and the restart of a standby that cannot reload.</content>
internal sealed partial class LocalPostgresServer
{
    private static readonly TimeSpan BetweenConfigurationTests = TimeSpan.FromSeconds(5);

    private ConfigurationTest? _configurationTest;

    private FallbackConfiguration Fallback => new(_options.DataDirectory, Owner);

    public async Task SetAsync(IReadOnlyDictionary<string, string> settings, CancellationToken cancellationToken)
    {
        await EditAndReloadAsync(conf => SetAll(conf, settings), cancellationToken);
        if (FindPostmaster() is not null && await FindIgnoredAsync(settings, cancellationToken) is { } ignored)
        {
            throw Unavailable(ignored);
        }
    }

    public Task SetSynchronousStandbysAsync(string value, CancellationToken cancellationToken)
    {
        PostgresLog.SynchronousStandbys(_logger, _options.NodeName, value);
        return SetAsync(new Dictionary<string, string> { ["synchronous_standby_names"] = value }, cancellationToken);
    }

    private static bool SetAll(PostgresAutoConf conf, IReadOnlyDictionary<string, string> settings) =>
        settings.Aggregate(false, (changed, setting) => conf.Set(setting.Key, setting.Value) | changed);

    private async Task EditAndReloadAsync(Func<PostgresAutoConf, bool> edit, CancellationToken cancellationToken)
    {
        await _gate.WaitAsync(cancellationToken);
        try
        {
            if (EditAutoConf_NeedsGate(edit))
            {
                FindPostmaster()?.Signal(UnixSignal.Hangup);
            }
        }
        finally
        {
            _gate.Release();
        }
    }

    /// <summary>See <see cref="ReloadCheck.FindIgnoredAsync"/>.</summary>
    private async Task<string?> FindIgnoredAsync(IReadOnlyDictionary<string, string> settings, CancellationToken cancellationToken)
    {
        using var limit = new TimeLimit(ReloadTimeout, _time, cancellationToken);
        try
        {
            await using (var connection = await _sql.OpenAsync(limit.Token))
            {
                return await ReloadCheck.FindIgnoredAsync(connection, settings, ReloadAsync, _time, limit.Token);
            }
        }
        catch (Exception e) when (e is NpgsqlException or TimeoutException or OperationCanceledException && !cancellationToken.IsCancellationRequested)
        {
            throw Unavailable($"did not confirm the reload that sets {string.Join(", ", settings.Keys)}", e);
        }

        async Task ReloadAsync()
        {
            // An ALTER SYSTEM that had read the file before it was written puts the old value back.
            await EditAndReloadAsync(conf => SetAll(conf, settings), limit.Token);
            FindPostmaster()?.Signal(UnixSignal.Hangup);
        }
    }

    /// <summary>Reads a standby's settings back, and restarts one that ignores reloads.</summary>
    /// <param name="mayRestart">Asked only when the reload was ignored.</param>
    private async Task EnforceAsync(IReadOnlyDictionary<string, string> settings, Func<Task<bool>> mayRestart, CancellationToken cancellationToken)
    {
        var ignored = await FindIgnoredAsync(settings, cancellationToken);
        if (ignored is not null && await mayRestart()
            && await TestConfigurationAsync(ConfigArguments, cancellationToken) is not null
            && await TryRestartStandbyAsync($"it {ignored}", cancellationToken))
        {
            ignored = await FindIgnoredAsync(settings, cancellationToken);
        }

        if (ignored is not null)
        {
            throw Unavailable(ignored);
        }
    }

    /// <summary>False, with the server still running, when it would start neither with its own files nor with the fallback.</summary>
    private async Task<bool> TryRestartStandbyAsync(string why, CancellationToken cancellationToken)
    {
        string[]? fallback = null;
        if (await TestConfigurationAsync(ConfigArguments, cancellationToken) is not null)
        {
            if (await AskIfRunningAsync(FallbackConfiguration.Sql, cancellationToken) is not { } settings)
            {
                return false;
            }

            var wasInUse = File.Exists(Fallback.File);
            Fallback.Write(settings);
            fallback = PackagedServer.Arguments(PostgresBinaries.ReadMajor(_options.DataDirectory), Fallback.File);
            if (await TestConfigurationAsync(fallback, cancellationToken) is not null)
            {
                if (!wasInUse)
                {
                    Fallback.Remove();
                }

                return false;
            }
        }

        using var change = BeginRoleChange();
        PostgresLog.RestartingStandby(_logger, _options.NodeName, why);
        var postmaster = await RestartAsync().WaitAsync(cancellationToken);
        await WaitUntilAcceptingAsync(postmaster, cancellationToken);
        return true;

        // Not cancelled: the agent takes a cleanly stopped standby for an operator's decision, and leaves it down.
        async Task<ProcessIdentity> RestartAsync()
        {
            await StopAsync(ShutdownMode.Fast, CancellationToken.None);
            return (await FindOrSpawnAsync(fallback, CancellationToken.None)).Postmaster;
        }
    }

    /// <summary>Why the server would not start with this configuration; null when it would.</summary>
    private async Task<string?> TestConfigurationAsync(string[] arguments, CancellationToken cancellationToken)
    {
        try
        {
            await Tools().ReadSettingAsync("port", arguments, cancellationToken);
            return null;
        }
        catch (PgClusterException e)
        {
            var lines = e.Message.Split('\n');
            var line = lines.FirstOrDefault(one => one.Contains("LOG:", StringComparison.Ordinal)) ?? lines[^1];

            // The token may be a part of a password.
            return line.Split("LOG:", 2)[^1].Split(", near token")[0].Trim();
        }
    }

    /// <summary>A setting as a stopped server would start with it; null when it is empty, or the configuration has an error.</summary>
    private async Task<string?> ReadConfiguredAsync(string name, CancellationToken cancellationToken)
    {
        try
        {
            return await Tools().ReadSettingAsync(name, ConfigArguments, cancellationToken) is { Length: > 0 } value ? value : null;
        }
        catch (PgClusterException)
        {
            return null;
        }
    }

    /// <summary>Reports a server that runs with the fallback, and returns it to its own files as soon as they are correct.</summary>
    private async Task<PostgresStatus> WithFallbackAsync(PostgresStatus status, ProcessIdentity postmaster, CancellationToken cancellationToken)
    {
        if (!Fallback.HasSettings)
        {
            return status;
        }

        var test = _configurationTest;
        if (test is null || test.Postmaster != postmaster || _time.GetElapsedTime(test.At) > BetweenConfigurationTests)
        {
            var error = await TestConfigurationAsync(ConfigArguments, cancellationToken);
            if (error is null)
            {
                Fallback.Include(FindConfigFile() is { Length: > 0 } file ? file : InData("postgresql.conf"));
                postmaster.Signal(UnixSignal.Hangup);
                PostgresLog.ConfigurationCorrected(_logger, _options.NodeName);
                return status;
            }

            _configurationTest = test = new ConfigurationTest(postmaster, _time.GetTimestamp(), error);
        }

        return status with { Evidence = $"{status.Evidence}; runs with {Fallback.File}, because its configuration has an error: {test.Error}" };
    }

    private sealed record ConfigurationTest(ProcessIdentity Postmaster, long At, string Error);
}
