using PgCluster.Engine.Access;
using PgCluster.Engine.Features.Backups;
using PgCluster.Engine.Features.Settings;

namespace PgCluster.Hosts;

/// <summary>Applies a lost cluster's configuration from the repository to a new cluster, before its data is restored.</summary>
internal sealed class LostConfiguration(ClusterFolder folder, HostFleet fleet, ClusterTasks tasks)
{
    public List<PreflightCheck> Warnings { get; } = [];

    /// <summary>The settings pass through this file, so that an operator can adapt them to smaller hosts.</summary>
    private string SettingsPath => folder.In("restored-settings.conf");

    /// <summary>
    /// The lost cluster's settings, access rules and user name maps, with a rule added for each network that only the new cluster admits.
    /// </summary>
    public static SettingsFile FileFor(ClusterManifest lost, ClusterConfig config)
    {
        string[] networks = [.. config.Postgres.AllowFrom.ExceptBy(lost.AllowFrom.Select(HostPort.NetworkOf), HostPort.NetworkOf)];
        var added = NewServerAccess.OfApplications(
            config with { Postgres = config.Postgres with { AllowFrom = [.. networks] } }, tls: true);
        var entries = lost.Settings.Entries().Where(entry => SettingPolicy.IsMerged(entry.Name, config) && IsInScope(entry.Scope));
        var settings = SettingValues.Of(entries);
        var maps = lost.UserMaps is [_, ..] ? lost.UserMaps : null;
        if (lost.Rules is not { } rules)
        {
            return new(settings, null) { UserMaps = maps };
        }

        // The lost rules may end with some that decide for every address ("all", or a network that ends in /0). The new rules must precede
        // those, or they would never match.
        var finalCount = rules.Reverse().TakeWhile(DecidesForAll).Count();
        return new(settings, [.. rules.SkipLast(finalCount), .. added, .. rules.TakeLast(finalCount)]) { UserMaps = maps };

        bool IsInScope(string scope) => scope == SettingValues.AllNodes || config.Nodes.Any(node => node.Name == scope);

        static bool DecidesForAll(string line)
        {
            var rule = HbaRule.Parse(line);
            return PoolerRulePosition.IsFinal(rule) && rule.Address is "all" or [.., '/', '0'];
        }
    }

    /// <summary>
    /// Installs the lost cluster's locales and extension packages, and imports its settings and access rules. Returns false if the
    /// repository has no record of that cluster's configuration.
    /// </summary>
    public async Task<bool> ApplyAsync(CancellationToken cancellationToken)
    {
        var lost = await tasks.UseAsync(cluster => cluster.Backups.ReadManifestAsync(cancellationToken));
        if (lost?.Rules is null)
        {
            Warnings.Add(new("RestoreSettings", CheckStatus.Warning,
                $"the repository does not record the lost cluster's {(lost is null ? "settings and " : "")}access rules",
                "apply your last export with Import-PgClusterSetting before applications connect"));
        }

        if (lost is null)
        {
            return false;
        }

        fleet.Needs = lost.Needs;
        await fleet.InstallNeedsAsync(cancellationToken);
        if (!File.Exists(SettingsPath))
        {
            PrivateFiles.Write(SettingsPath, FileFor(lost, folder.Config).ToString());
        }

        try
        {
            await tasks.ImportAsync(folder.Read(SettingsPath), cancellationToken);
            return true;
        }
        catch (PgClusterException e)
        {
            throw new PgClusterException(e.Reason, $"{e.Message.TrimEnd('.')}; the settings are in {SettingsPath}, which you can edit", e);
        }
    }

    /// <summary>
    /// Deletes the settings file after the restore. <see cref="ApplyAsync"/> keeps an existing file, so a later restore would use outdated
    /// settings.
    /// </summary>
    public void Forget() => File.Delete(SettingsPath);
}
