using System.Management.Automation;
using PgCluster.Client;

namespace PgCluster.Cmdlets;

/// <summary>Names of PostgreSQL settings. They depend on the version and the extensions, so a session asks its agents once.</summary>
public sealed class SettingCompleter : NameCompleter
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    /// <inheritdoc/>
    private protected override IEnumerable<string> Names(RunspaceSessions state, ClusterNames cluster)
    {
        var file = File is null ? null : new SessionState().Path.GetUnresolvedProviderPathFromPSPath(File);
        return Session?.SettingNames ?? Task.Run(() => ReadAsync(file)).GetAwaiter().GetResult();
    }

    private async Task<string[]> ReadAsync(string? file)
    {
        using var limit = new CancellationTokenSource(Timeout, TimeProvider.System);
        await using var own = Session is null ? ClusterConnection.Open(file) : null;
        string[] names = [.. (await (own ?? Session!.Use()).Settings.ListAsync(limit.Token)).Settings.Select(setting => setting.Name)];
        Session?.SettingNames = names;
        return names;
    }
}
