using System.Globalization;
using PgCluster.Adapters.Postgres;
using PgCluster.Engine.Features.Settings;

namespace PgCluster.Adapters.Settings;

/// <summary>Writes pgcluster.conf next to postgresql.conf, the line that includes it, pg_hba.conf and pg_ident.conf.</summary>
internal sealed class ManagedFileWriter(ServerInstance server)
{
    private volatile ManagedFiles? _desired;
    private string? _accessFile;
    private string? _mapFile;

    internal ManagedFiles? Desired { get => _desired; set => _desired = value; }

    /// <summary>Compares the files with the desired content. Returns their state, and the writes that are needed.</summary>
    internal async Task<(SettingsStatus Status, IReadOnlyList<Action> Writes)> CompareAsync(CancellationToken cancellationToken)
    {
        var desired = Desired;
        var own = Read(server.ManagedSettingsFile);
        var main = Read(server.MainConfigFile);
        var status = new SettingsStatus(own.Revision ?? 0) { EditedFiles = own.IsEdited ? [own.Path] : [] };

        // Write nothing if the desired settings are unknown, or the cluster has never managed any. Also write nothing without
        // postgresql.conf: files in an emptied data directory would prevent its base backup.
        if (desired is null || !File.Exists(main.Path) || (desired.Revision == 0 && own.Revision is null))
        {
            return (status, []);
        }

        if (own.Revision > desired.LastNumber)
        {
            return (status with
            {
                Error = string.Create(
                    CultureInfo.InvariantCulture,
                    $"the files have revision {own.Revision}, but etcd knows only {desired.LastNumber}: etcd was restored from a backup"),
            }, []);
        }

        var writes = new List<Action>();
        var body = ManagedText.Settings(desired);
        var isCurrent = own.WasWrittenWith(desired.Revision, body);
        if (!isCurrent)
        {
            writes.Add(() => own.Write(desired.Revision, body));
        }

        // A missing include directive is always restored. It is moved back to the end of postgresql.conf only when the settings change.
        if (main.Bytes.Length > 0 && (!isCurrent || !ManagedText.HasInclude(main.Bytes)))
        {
            var included = ManagedText.WithInclude(main.Bytes);
            if (!included.AsSpan().SequenceEqual(main.Bytes))
            {
                writes.Add(() => main.Replace(included, mayHoldSecrets: false));
            }
        }

        // postgres -C cannot report hba_file while the files have an error. The writes so far are still returned, and may correct it.
        _accessFile ??= await server.ReadConfiguredAsync("hba_file", cancellationToken);
        _mapFile ??= await server.ReadConfiguredAsync("ident_file", cancellationToken);
        if (_accessFile is not { } accessFile || _mapFile is not { } mapFile)
        {
            return (status with { Error = "the PostgreSQL configuration files contain an error; run Test-PgCluster" }, writes);
        }

        // The maps are written before the rules that may need them.
        if (desired.UserMaps is { } maps)
        {
            var file = Read(mapFile);
            var text = ManagedText.UserMaps(maps.Lines);
            if (!file.WasWrittenWith(maps.Revision, text))
            {
                writes.Add(() => file.Write(maps.Revision, text));
            }

            status = WithEdits(status, file) with { MapFile = file.Path };
        }
        else if (FindWithdrawnMaps(mapFile, desired) is { } withdrawn)
        {
            writes.Add(withdrawn.RestoreCopy);
        }

        var access = Read(accessFile);
        if (desired.Access is { } rules && !access.WasWrittenWith(desired.AccessRevision, ManagedText.Access(rules)))
        {
            writes.Add(() => access.Write(desired.AccessRevision, ManagedText.Access(rules)));
        }
        else if (desired.Access is null && access is { Revision: not null, HasCopy: true })
        {
            // The cluster no longer manages the rules, so the administrator's last file returns.
            writes.Add(access.RestoreCopy);
        }

        return (WithEdits(status, access), writes);
    }

    /// <summary>Writes twice at most: pg_hba.conf can be located only after an invalid pgcluster.conf has been replaced.</summary>
    internal async Task Write_NeedsGateAsync(CancellationToken cancellationToken)
    {
        for (var pass = 0; pass < 2 && Desired is not null; pass++)
        {
            var (status, writes) = await CompareAsync(cancellationToken);
            foreach (var write in writes)
            {
                write();
            }

            if (status.Error is null)
            {
                return;
            }
        }
    }

    /// <summary>A server with outdated settings is better than none, so an error is only logged.</summary>
    internal async Task WriteBeforeStart_NeedsGateAsync(CancellationToken cancellationToken)
    {
        try
        {
            await Write_NeedsGateAsync(cancellationToken);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or PgClusterException)
        {
            PostgresLog.SettingsNotWritten(server.Logger, server.Options.NodeName, e.Message);
        }
    }

    private static SettingsStatus WithEdits(SettingsStatus status, ManagedFile file) =>
        file.IsEdited ? status with { EditedFiles = [.. status.EditedFiles, file.Path] } : status;

    /// <summary>
    /// The node's pg_ident.conf if a rollout has written it that was then withdrawn; otherwise null. Any other file stays, even if an agent
    /// wrote it. It may come from a backup, or etcd may have lost the maps, and logins still depend on them.
    /// </summary>
    private ManagedFile? FindWithdrawnMaps(string path, ManagedFiles desired)
    {
        if (desired.Revision >= desired.LastNumber)
        {
            return null;
        }

        try
        {
            var file = Read(path);
            return file.Revision > desired.Revision && file.Revision <= desired.LastNumber ? file : null;
        }
        catch (UnauthorizedAccessException)
        {
            // The agent can read every file that it has written.
            return null;
        }
    }

    private ManagedFile Read(string path) => new(path, server.Owner, server.Time);
}
