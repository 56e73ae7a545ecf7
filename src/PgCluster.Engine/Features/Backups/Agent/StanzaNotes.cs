using PgCluster.Engine.Access;
using PgCluster.Engine.Features.Settings;
using PgCluster.Engine.Node;

namespace PgCluster.Engine.Features.Backups;

/// <summary>
/// The annotations of the newest backup in pgBackRest's stanza. They name the cluster that owns the stanza (<see cref="StanzaOwner"/>), so
/// that a restored copy with the same system identifier does not write to it. They also have what a new cluster needs besides the data
/// (<see cref="ClusterManifest"/>). The leader keeps them current.
/// </summary>
internal sealed class StanzaNotes(
    IAgentBasics node, IStoreView etcd, ILocalServer local, BackupAccess backups, Func<SettingsLoop> getSettings)
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(30);

    // The backup that this agent has last annotated, and the annotations.
    private (string? Label, string Notes) _stored = (null, "");

    // When the annotations were last compared with the cluster, and the revision of its settings at that time.
    private (long At, long? Revision) _compared;

    public bool IsDue => node.Time.GetElapsedTime(_compared.At) > Interval || _compared.Revision != getSettings().Status?.Revision;

    /// <summary>Records in the node's state whether another cluster owns the stanza. True if none does.</summary>
    public async Task<bool> VerifyOwnerAsync(string? system, StanzaOwner? owner, CancellationToken cancellationToken)
    {
        string? other = null;
        if (owner is not null && StanzaRule.IsOwn(system, etcd.Cluster) && !owner.IsSameAs(await DescribeAsync(cancellationToken)))
        {
            other = string.Join(", ", owner.Addresses);
        }

        backups.Work.UpdateBackupState(state => state with { OtherOwner = other });
        return other is null;
    }

    /// <summary>Names this cluster as the owner of a stanza that has its system identifier.</summary>
    public async Task TakeOverAsync(CancellationToken cancellationToken)
    {
        if (await backups.Ports.Repository.ReadAsync(CatalogDepth.Backups, cancellationToken) is { Backups: [.., var newest] } catalog
            && StanzaRule.IsOwn(catalog.SystemIdentifier, etcd.Cluster))
        {
            await backups.Ports.Repository.AnnotateAsync(newest.Label, await DescribeAsync(cancellationToken), null, cancellationToken);
        }
    }

    /// <summary>Brings the annotations of the newest backup up to date. A failure is reported, but does not prevent the backups.</summary>
    /// <param name="isFresh">True if the survey has just been read.</param>
    public async Task UpdateAsync(BackupSurvey? survey, bool isFresh, CancellationToken cancellationToken)
    {
        _compared = (node.Time.GetTimestamp(), getSettings().Status?.Revision);
        string? error = null;
        try
        {
            if (survey is { Backups: [.., var newest] } && StanzaRule.IsOwn(survey.SystemIdentifier, etcd.Cluster))
            {
                await StoreAsync(newest.Label, isFresh, cancellationToken);
            }
        }
        catch (PgClusterException e)
        {
            // Other checks report a server or an etcd that does not respond.
            error = e.Reason == Reason.BackupFailed ? e.Message : null;
        }

        backups.Work.UpdateBackupState(state => state with { ManifestError = error });
    }

    private async Task StoreAsync(string label, bool isFresh, CancellationToken cancellationToken)
    {
        var record = SettingsRecord.Read(await etcd.Store.GetAsync(StoreKeys.Settings, cancellationToken)) ?? SettingsRecord.Empty;
        if (record.Rollout is { } rollout && rollout.Revision.Number == getSettings().Status?.Revision)
        {
            // The server has settings that may still be rolled back. Compare again in the next round.
            _compared = default;
            return;
        }

        var owner = await DescribeAsync(cancellationToken);

        // Entering every database for its extensions and locales is costly, so only a new backup causes that.
        var isNewBackup = label != _stored.Label;
        var manifest = await ReadManifestAsync(record, isNewBackup ? TrialScope.All : TrialScope.None, cancellationToken);
        var notes = owner.ToJson() + manifest.ToJson();
        if (_stored == (label, notes))
        {
            return;
        }

        // Since an older survey, a newer backup may have been taken, or another cluster may have taken the stanza over.
        var newest = isFresh ? label : await FindOwnBackupAsync(cancellationToken);
        if (newest is not null)
        {
            await backups.Ports.Repository.AnnotateAsync(newest, owner, manifest, cancellationToken);
        }

        _stored = (label, notes);
    }

    /// <summary>The label of the newest backup; null if there is none, or another cluster owns the stanza.</summary>
    private async Task<string?> FindOwnBackupAsync(CancellationToken cancellationToken)
    {
        if (await backups.Ports.Repository.ReadAsync(CatalogDepth.Backups, cancellationToken) is not { Backups: [.., var newest] } catalog)
        {
            return null;
        }

        return await VerifyOwnerAsync(catalog.SystemIdentifier, catalog.Owner, cancellationToken) ? newest.Label : null;
    }

    /// <summary>
    /// Builds the manifest. Its settings are the managed ones, and those from the primary's own configuration files and ALTER SYSTEM,
    /// because applications depend on all settings in effect.
    /// </summary>
    private async Task<ClusterManifest> ReadManifestAsync(SettingsRecord record, TrialScope scope, CancellationToken cancellationToken)
    {
        var server = await getSettings().Commands.ReadAsync(cancellationToken);
        var settings = record.Current.Settings ?? SettingValues.Empty;
        foreach (var (name, setting) in server.Settings)
        {
            if (setting.Source is SettingSource.File or SettingSource.AlterSystem && SettingPolicy.IsMerged(name, node.Config))
            {
                settings = settings.With(SettingValues.AllNodes, name, setting.FileValue);
            }
        }

        var rules = RulesOf(server);
        var trial = await local.TryServingAsync(scope, cancellationToken);
        return new(settings, rules, node.Config.Postgres.AllowFrom, trial.Needs) { UserMaps = server.MapFile?.Lines };
    }

    /// <summary>The rules of the server's pg_hba.conf that PgCluster does not generate; null if it cannot parse that file.</summary>
    private IReadOnlyList<string>? RulesOf(NodeConfiguration server)
    {
        try
        {
            return ManagedAccess.Import(node.Self.Name, server, node.Config).Rules;
        }
        catch (FormatException)
        {
            return null;
        }
    }

    /// <summary>This cluster as the owner of a stanza: its initialization time, and the addresses and places of its nodes.</summary>
    private async Task<StanzaOwner> DescribeAsync(CancellationToken cancellationToken) => new(
        etcd.Cluster!.InitializedAt, [.. node.Config.Nodes.Select(one => new PrimaryAddress(one.Host, one.Port).ToHostAndPort())],
        [.. (await etcd.Store.GetReportsAsync(cancellationToken)).Select(report => report.Place).OfType<string>()]);
}
