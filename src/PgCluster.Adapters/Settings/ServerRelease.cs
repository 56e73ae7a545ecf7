using System.Text;
using PgCluster.Adapters.Archive;
using PgCluster.Adapters.Postgres;
using PgCluster.Adapters.Process;
using PgCluster.Engine.Features.Settings;
using PgCluster.Engine.Node;

namespace PgCluster.Adapters.Settings;

/// <summary>
/// Prepares the local server for another cluster manager (<see cref="IServerSetup.ReleaseAsync"/>). It moves the settings that PgCluster
/// manages into postgresql.conf, and removes the agent's marks and state files. Replication continues until the next manager starts.
/// </summary>
internal sealed class ServerRelease(ServerInstance server, PostmasterTracker tracker, ServerSettings settings)
{
    private const string SlotSetting = "primary_slot_name";

    private static readonly string[] Notes =
        [UpstreamConfig.DetachedConnectionFile, ServerSlots.FormerSlotsFile, ConfigFileLocator.NoteFile, .. ArchiveQueue.StateFiles];

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            string[] files = [await LocateAsync("hba_file", cancellationToken), await LocateAsync("ident_file", cancellationToken)];
            using var gate = await server.EnterGateAsync(cancellationToken);
            MoveSettings_NeedsGate(await settings.ReadAsync(cancellationToken));
            foreach (var file in files.Select(Read).Where(file => file.Revision is not null))
            {
                file.Release(Encoding.UTF8.GetBytes(ManagedText.Unmarked(file.Body)));
            }

            Array.ForEach(Notes, name => DurableFile.Delete(server.InData(name)));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw server.Unavailable("could not be released", e);
        }
    }

    /// <summary>
    /// Moves the cluster's settings from pgcluster.conf, and the agent's from postgresql.auto.conf, to postgresql.conf. That file is
    /// written first, so that an interruption loses no value. The settings for slot synchronization are dropped, and the name of one of
    /// PgCluster's slots is cleared.
    /// </summary>
    private void MoveSettings_NeedsGate(PostgresAutoConf own)
    {
        var main = Read(server.MainConfigFile);
        var managed = Read(server.ManagedSettingsFile);
        string[] names =
            [.. AgentSettings.Owned.Union(AgentSettings.Adjusted).Where(name => own.Get(name) is not null).Order(StringComparer.Ordinal)];
        if (names.Length > 0 || ManagedText.HasInclude(main.Bytes))
        {
            var moved = PostgresAutoConf.Parse(ManagedText.HasInclude(main.Bytes) ? ManagedText.Unmarked(managed.Body) : "");
            moved.Remove(SettingPolicy.Revision);
            foreach (var name in names.Except(AgentSettings.SlotSynchronization))
            {
                moved.Set(name, name == SlotSetting && SlotName.IsOurs(own.Get(name)!) ? "" : own.Get(name)!);
            }

            main.Release(ManagedText.WithText(main.Bytes, moved.ToString()));
            settings.Edit_NeedsGate(conf => names.Aggregate(false, (changed, name) => conf.Remove(name) | changed));
            tracker.Find()?.Signal(UnixSignal.Hangup);
        }

        DurableFile.Delete(managed.Path);
    }

    private async Task<string> LocateAsync(string setting, CancellationToken cancellationToken) =>
        await server.ReadConfiguredAsync(setting, cancellationToken)
            ?? throw server.Unavailable("cannot be released: its configuration files contain an error");

    private ManagedFile Read(string path) => new(path, server.Owner, server.Time);
}
