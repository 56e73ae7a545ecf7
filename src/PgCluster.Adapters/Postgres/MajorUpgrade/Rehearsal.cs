using PgCluster.Adapters.Backups;
using PgCluster.Adapters.Process;
using PgCluster.Engine.Rules;
using PgCluster.Engine.State;
using static System.FormattableString;

namespace PgCluster.Adapters.Postgres;

/// <summary>Upgrades a temporary copy of the primary on the same disks, with the same programs and configuration.</summary>
internal sealed class Rehearsal(
    ServerInstance server, ServerSettings settings, UpstreamLink primary, UpgradeSurvey survey, RehearsalOrder order) : IAsyncDisposable
{
    private const string Name = "pgcluster-rehearsal";

    private readonly ServerInstance _next = server.WithVersion(order.To);
    private readonly List<BackupLocation> _places = PlacesOf(server);
    private TemporaryServer? _upgraded;

    private string OldData => _places[0].Copy;

    private string NewData => NewDataIn(_places[0]);

    internal static async Task RemoveFilesAsync(ServerInstance server)
    {
        if (PlacesOf(server) is var places && Directory.Exists(places[0].Work))
        {
            await PgUpgrade.EndLeftoversAsync(server, places[0].Copy, NewDataIn(places[0]));
            await ToolsFor(server, places[0]).EndLeftoversAsync(CancellationToken.None);
            BaseBackup.RemoveLeftovers(Enumerable.Reverse(places));
        }
    }

    internal async Task<RehearsalResult> RunAsync(CancellationToken cancellationToken)
    {
        await RemoveFilesAsync(server);
        _places.ForEach(place => PrivateDirectory.Create(place.Work, server.Owner));
        await CreateOldAsync(cancellationToken);
        await PgUpgrade.InitializeAsync(_next, survey, NewData, null, cancellationToken);
        await UpgradeDirectory.FlushAsync(server, _places, cancellationToken);
        var access = order.KeepsServer ? await SideServerAccess.ReadAsync(server, settings, false, cancellationToken) : null;

        var began = server.Time.GetTimestamp();
        await new PgUpgrade(server, _next, survey, OldData, NewData).LinkAsync(cancellationToken);
        var converted = server.Time.GetTimestamp();
        new UpgradePackage(Path.Combine(_places[0].Work, "package"), OldData, NewData, server.Owner)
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

        return new(
            (server.Time.GetElapsedTime(began) + unpacking).TotalSeconds,
            order.KeepsServer ? new(server.Options.NodeName, server.Options.Host, port) : null);
    }

    public async ValueTask DisposeAsync()
    {
        await (_upgraded?.DisposeAsync() ?? ValueTask.CompletedTask);
        await RemoveFilesAsync(server);
        _next.Dispose();
    }

    private static List<BackupLocation> PlacesOf(ServerInstance server) =>
        BackupLocation.Find(server.Options.DataDirectory).ConvertAll(place => place with { WorkName = Name });

    private static string NewDataIn(BackupLocation data) => Path.Combine(data.Work, "new");

    private static RejoinTools ToolsFor(ServerInstance server, BackupLocation data) =>
        new(server.Options.NodeName, data.Copy, server.FindBinDirectory(), server.Owner, server.Time);

    private async Task CreateOldAsync(CancellationToken cancellationToken)
    {
        await (order.WithData ? CopyDataAsync(cancellationToken)
            : PgUpgrade.InitializeAsync(server, survey, OldData, null, cancellationToken));
        await using var old = new TemporaryServer(server, "rehearsal", OldData) { User = survey.Superuser };
        await PgUpgrade.StartAsync(old, server, ["--fsync=off", "--autovacuum=off"], [], cancellationToken);
        await (order.WithData ? Task.CompletedTask : CopySchemaAsync(old, cancellationToken));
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
            primary, ToolsFor(server, _places[0]), _places, await primary.ReadTablespacesAsync(cancellationToken), null, running.Token);
        while (await Task.WhenAny(copying, Task.Delay(TimeSpan.FromMilliseconds(100), server.Time, CancellationToken.None)) != copying)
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

    private async Task CopySchemaAsync(TemporaryServer old, CancellationToken cancellationToken)
    {
        var (tools, dump) = (ToolsFor(server, _places[0]), Path.Combine(_places[0].Work, "schema.sql"));
        var (source, environment) = primary.SuperuserArguments(Name);
        await tools.RunAsync(
            "pg_dumpall",
            [
                $"--dbname={source}", $"--file={dump}", "--schema-only", "--no-tablespaces", "--no-subscriptions", "--no-sync",
                "--no-password", "--lock-wait-timeout=60000",

                // This encoding converts nothing. A conversion would change the names of databases that have another encoding.
                "--encoding=SQL_ASCII",
            ],
            environment, cancellationToken);

        // The dump also creates the role that initdb has created, so psql must continue after an error.
        List<string> errors = [];
        Task loading = tools.RunAsync(
            "psql",
            [
                $"--host={old.Home}", Invariant($"--port={old.LoginTo("").Port}"), $"--username={survey.Superuser}", "--dbname=template1",
                $"--file={dump}", "--no-psqlrc", "--quiet", "--set=VERBOSITY=terse",
            ],
            new Dictionary<string, string?> { ["PGOPTIONS"] = $"{OwnSession.Options} -c lc_messages=C" }, cancellationToken,
            takeErrorLine: line =>
            {
                errors.AddRange(line.Split(["ERROR:  ", "FATAL:  "], 2, StringSplitOptions.None).Skip(1)
                    .Except([$"role \"{survey.Superuser}\" already exists"]));
                return false;
            });
        await loading.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await (errors is not [var first, ..] ? loading : throw server.Unavailable(
            $"has a schema whose dump cannot be restored: {first}", remedy: "correct or rename that object, or rehearse with -WithData"));

        foreach (var database in survey.Databases.Where(database => database.LargeObjects > 0))
        {
            // pg_upgrade restores each large object's metadata, which can take longer than everything else.
            await using var session = await old.OpenAsync(database.Name, cancellationToken);
            await PostgresConnection.ScalarAsync(
                session, Invariant($"SELECT count(lo_create(0)) FROM generate_series(1, {database.LargeObjects})"), cancellationToken);
        }
    }
}
