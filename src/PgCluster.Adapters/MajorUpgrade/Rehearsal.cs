using PgCluster.Adapters.Backups;
using PgCluster.Adapters.Postgres;
using PgCluster.Adapters.Process;
using PgCluster.Engine.Access;
using PgCluster.Engine.Features.MajorUpgrade;
using static System.FormattableString;

namespace PgCluster.Adapters.MajorUpgrade;

/// <summary>Upgrades a temporary copy of the primary on the same disks, with the same programs and configuration.</summary>
internal sealed class Rehearsal(ServerInstance server, UpstreamLink primary, UpgradeSurvey survey, RehearsalOrder order) : IAsyncDisposable
{
    internal const string Name = "pgcluster-rehearsal";

    private readonly ServerInstance _next = server.WithVersion(order.To);
    private readonly List<BackupLocation> _places = PlacesOf(server);
    private TemporaryServer? _upgraded;

    private BackupLocation Data => _places[0];

    private string OldData => Data.Copy;

    private string NewData => NewDataIn(Data);

    internal static async Task RemoveFilesAsync(ServerInstance server)
    {
        var places = PlacesOf(server);
        var data = places[0];
        if (Directory.Exists(data.Work))
        {
            await PgUpgrade.EndLeftoversAsync(server, data.Copy, NewDataIn(data));
            await ToolsFor(server, data).EndLeftoversAsync(CancellationToken.None);
            BaseBackup.RemoveLeftovers(Enumerable.Reverse(places));
        }
    }

    internal async Task<RehearsalResult> RunAsync(CancellationToken cancellationToken)
    {
        await RemoveFilesAsync(server);
        _places.ForEach(place => PrivateDirectory.Create(place.Work, server.Owner));
        await CreateOldAsync(cancellationToken);
        await PgUpgrade.InitializeAsync(_next, survey, NewData, wal: null, cancellationToken);
        await UpgradeDirectory.FlushAsync(server, _places, cancellationToken);
        var access = order.KeepsServer ? await SideServerAccess.ReadAsync(server, mayReplaceCluster: false, cancellationToken) : null;

        // From here on, the steps are those that clients would wait for.

        var began = server.Time.GetTimestamp();
        await new PgUpgrade(server, _next, survey, OldData, NewData).LinkAsync(cancellationToken);
        var converted = server.Time.GetTimestamp();
        new UpgradePackage(Path.Combine(Data.Work, "package"), OldData, NewData, server.Owner)
            .Write(new(order.Id, server.Major!.Value, order.To, UpgradeStages.Linking), cancellationToken);

        // A standby needs about as long to unpack the package.
        var unpacking = server.Time.GetElapsedTime(converted);
        await UpgradeDirectory.FlushAsync(server, _places, cancellationToken);
        using var ports = new LoopbackPorts();
        var port = ports.Take();
        _upgraded = new(_next, "rehearsal", NewData) { User = survey.Superuser };
        await PgUpgrade.StartAsync(
            _upgraded, _next, [Invariant($"--port={port}"), .. access?.Settings.Select(s => $"--{s.Key}={s.Value}") ?? []],
            access?.Rules ?? [], cancellationToken);
        if (order.To < UpgradeRule.FirstToKeepStatistics)
        {
            await new PlannerStatistics(server, _upgraded.LoginTo).CollectAsync(isCoarse: true, cancellationToken);
        }

        var duration = server.Time.GetElapsedTime(began) + unpacking;
        await VerifyServingAsync(_upgraded, cancellationToken);
        return new(duration.TotalSeconds, order.KeepsServer ? new(server.Options.NodeName, server.Options.Host, port) : null);
    }

    public async ValueTask DisposeAsync()
    {
        if (_upgraded is not null)
        {
            await _upgraded.DisposeAsync();
        }

        await RemoveFilesAsync(server);
        _next.Dispose();
    }

    private static List<BackupLocation> PlacesOf(ServerInstance server) =>
        BackupLocation.Find(server.Options).ConvertAll(place => place with { WorkName = Name });

    private static string NewDataIn(BackupLocation data) => Path.Combine(data.Work, "new");

    private static RejoinTools ToolsFor(ServerInstance server, BackupLocation data) =>
        new(server.Options.NodeName, data.Copy, server.FindBinDirectory(), server.Owner, server.Time);

    /// <summary>
    /// Creates the cleanly stopped data directory that is to be upgraded: a base backup, or an empty server with the primary's schema.
    /// </summary>
    private async Task CreateOldAsync(CancellationToken cancellationToken)
    {
        if (order.WithData)
        {
            await CopyDataAsync(cancellationToken);
        }
        else
        {
            await PgUpgrade.InitializeAsync(server, survey, OldData, wal: null, cancellationToken);
        }

        await using var old = new TemporaryServer(server, "rehearsal", OldData) { User = survey.Superuser };
        await PgUpgrade.StartAsync(old, server, ["--fsync=off", order.WithData ? "--autovacuum=off" : "-b"], [], cancellationToken);
        var catalogs = new CatalogCopy(server, ToolsFor(server, Data), Path.Combine(Data.Work, "schema.sql"));
        if (!order.WithData)
        {
            await catalogs.RunAsync(primary, old, cancellationToken);
        }

        await old.StopAsync(cancellationToken);
    }

    /// <summary>The copy shares its disks with the primary, so it is stopped before it fills one.</summary>
    private async Task CopyDataAsync(CancellationToken cancellationToken)
    {
        const string Remedy = "rehearse without -WithData, or on a restored copy of the cluster";
        var bytes = await primary.ReadSizeAsync(cancellationToken);
        if (_places.DistinctBy(place => Posix.Identify(place.Work)?.Device).Sum(place => DiskReserve.Usable(new(place.Work))) < bytes)
        {
            throw server.Unavailable($"lacks {bytes >> 20} MiB of disk space for a copy of its data", remedy: Remedy);
        }

        using var running = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var copying = BaseBackup.RunAsync(
            primary, ToolsFor(server, Data), _places, await primary.ReadTablespacesAsync(cancellationToken), null, running.Token);
        while (!await copying.EndsWithinAsync(TimeSpan.FromMilliseconds(100), server.Time))
        {
            if (DiskReserve.FindShortage(server.Options.DataDirectory) is { } shortage)
            {
                await running.CancelAsync();
                await copying.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                throw server.Unavailable($"stopped the copy of its data, because {shortage}", remedy: Remedy);
            }
        }

        await copying;
    }

    /// <summary>
    /// Tests that the upgraded databases can be used. pg_upgrade does not prove that: it loads the libraries, but neither calls an
    /// extension nor opens the files of a text search dictionary.
    /// </summary>
    private async Task VerifyServingAsync(TemporaryServer upgraded, CancellationToken cancellationToken)
    {
        var faults = (await ServingTrial.RunOnceAsync(_next, upgraded.LoginTo, cancellationToken)).Faults.Where(f => f.IsCertain).ToList();

        // A fault that the running primary has too is not due to the upgrade.
        var present = faults.Count == 0 ? []
            : (await ServingTrial.RunOnceAsync(server, name => server.Options with { Database = name }, cancellationToken)).Faults;
        if (ServingRule.DescribeDatabases(faults.Where(fault => !fault.IsAmong(present))).FirstOrDefault().Text is { } text)
        {
            throw server.Unavailable($"could not serve its applications with version {order.To}: {text}; install that on every node");
        }
    }
}
