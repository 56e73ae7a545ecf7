using Microsoft.Extensions.Logging;
using PgCluster.Adapters.Certificates;
using PgCluster.Adapters.PgBouncer;
using PgCluster.Agent.Clients;
using PgCluster.Agent.Services;
using PgCluster.Agent.Sites;
using PgCluster.Client;
using PgCluster.Engine.Features.Settings;
using PgCluster.Engine.Node;
using PgCluster.Engine.Operations;
using PgCluster.Engine.Poolers;
using PgCluster.Protos.V1;

namespace PgCluster.Agent.Hosting;

/// <summary><c>pgcluster proxy</c>: points one PgBouncer to the primary, and controls its pauses if no agent does.</summary>
internal static partial class ProxyHost
{
    /// <summary>Runs the proxy until it is stopped or a successor has replaced it, and returns the exit code.</summary>
    /// <remarks>With <paramref name="rehearses"/>, the process only tests that it could replace the running proxy.</remarks>
    public static async Task<int> RunAsync(LoadedConfig loaded, string poolerName, bool rehearses, CancellationToken cancellationToken)
    {
        var config = loaded.Config;
        var pooler = config.Poolers.FirstOrDefault(p => p.Name == poolerName) ?? throw new PgClusterException(
            Reason.PoolerNotFound,
            $"no pooler is named {poolerName}; the configured poolers are: {string.Join(", ", config.Poolers.Select(p => p.Name))}")
        {
            Target = poolerName
        };
        var time = TimeProvider.System;
        using var signals = new StopSignals(cancellationToken);
        using var logs = Daemon.CreateLogs();
        await using var store = ClusterManagers.OpenStore(config, time, logs, pooler.Keeper.Host);
        await using var snapshots = new MemberSnapshots(config, store, time);

        // Each pooler has exactly one controller: the agent on a node, and its proxy elsewhere.
        // The array is empty if an agent controls this pooler.
        var isController = config.Nodes.All(n => n.Agent != pooler.Keeper);
        ControlledPooler[] controlled = isController ? [new ControlledPooler(config, pooler, time, logs)] : [];
        try
        {
            await using var handoff = await DaemonHandoff.StartAsync(
                config, $"proxy-{poolerName}", rehearses, time, logs.CreateLogger<DaemonHandoff>(), signals.Token);

            // In the background, restart this daemon if a forced move between sites builds a new etcd.
            _ = new SiteHost(config, signals, time, logs).FollowAsync();

            // The loop repeats only after a handoff that failed. This process then continues as the proxy.
            while (!signals.Token.IsCancellationRequested)
            {
                var attempt = handoff.Next;
                await RunAsync(config, pooler, controlled, store, snapshots, handoff, attempt, time, logs, signals.Token);
                if (attempt.Asked.IsCancellationRequested && await handoff.GiveAsync(attempt, controlled, node: null, signals.Token))
                {
                    await handoff.EndStreamsAsync(signals.Token);
                    break;
                }
            }

            return 0;
        }
        finally
        {
            foreach (var one in controlled)
            {
                await one.DisposeAsync();
            }
        }
    }

    /// <summary>Runs until a successor requests the handoff, or the token is cancelled.</summary>
    private static async Task RunAsync(
        ClusterConfig config, PoolerConfig pooler, ControlledPooler[] controlled, IClusterStore store, MemberSnapshots snapshots,
        DaemonHandoff handoff,
        HandoffAttempt attempt, TimeProvider time, ILoggerFactory logs, CancellationToken cancellationToken)
    {
        await using var server = DaemonServer.Create(controlled.Length > 0 ? pooler.Keeper : null, pooler.Http, config, handoff, time);
        var template = ControlledPooler.TemplateOf(config, pooler);
        await using var console = ControlledPooler.OpenConsole(pooler, time, template);

        // The report is this proxy's key in etcd. It tells clients where the pooler points to, and which errors the proxy has met.
        var report = new LeasedKey(
            store, StoreKeys.Proxies + pooler.Name, config.Agent.StateTtl, config.Agent.KeyRetryInterval, time,
            logs.CreateLogger<LeasedKey>());
        var spacing = new ReloadSpacing(config.Proxy.PoolerTimeout / 10, time);
        var follower = new PoolerFollower(
            pooler.Name, console, template,
            new PoolerFollowerOptions { PoolerTimeout = config.Proxy.PoolerTimeout, RetryInterval = config.Proxy.RetryInterval },
            time, logs.CreateLogger<PoolerFollower>())
        {
            // A failover waits until this report shows that the pooler points to the new primary.
            Changed = report.Wake,
            Spacing = spacing,
        };
        var templateWatch = new TemplateWatch(
            pooler.Name, console, template, () => [.. snapshots.Last.Config.Nodes.Select(n => new PrimaryAddress(n.Host, n.Port))],
            config.Proxy.PoolerTimeout, time, logs.CreateLogger<TemplateWatch>())
        {
            Changed = report.Wake,
        };

        // Two keys decide where the pooler must point to: the primary's address, and the redirect of a database move.
        var targetKeys = Track([config.Etcd.PrimaryKey, StoreKeys.Redirect]);

        // A cluster without agents (Patroni) has no etcd in which clients could read this proxy's report. The proxy therefore adds the
        // pooler's target and one error to each probe of the pooler. The error is the first of these that exists: a mistake in the
        // template, PgBouncer's complaint about a partly loaded file, the manager's last warning (only while no target is known), and the
        // last failure to repoint the pooler.
        string? managerWarning = null;
        if (controlled is [var own] && snapshots.Last.Agentless is not null)
        {
            own.Complete = info => info with
            {
                PointsTo = info.PointsTo ?? follower.State.Target?.Address.ToHostAndPort(),
                RepointError = templateWatch.Mistake ?? follower.State.Complaint ?? (follower.State.Target is null ? managerWarning : null)
                    ?? follower.State.LastError,
            };
        }

        var log = logs.CreateLogger(typeof(ProxyHost));

        // logins keeps the pooler's login files current. readers chooses the standby for the pooler's read-only entries.
        var logins = new LoginFollower(config, pooler, template, console, token => FindPrimaryAsync(follower, snapshots, token), time, log)
        {
            Changed = report.Wake,
            Spacing = spacing,
        };
        var readers = new ReaderStream(config, pooler, token => ObserveAsync(template, snapshots, token), time, log);
        await using var clients = new ClientWatches(config, () => snapshots.Last.Config.Nodes, controlled, server: null, time);
        if (controlled.Length > 0)
        {
            server.Serve(
                DaemonKeeper.BindService(new DaemonKeeperService(handoff)), PoolerKeeper.BindService(new PoolerKeeperService(controlled)),
                Diagnostics.BindService(
                    new DiagnosticsService(
                    config, node: null, controlled, clients, async token => (await snapshots.NowAsync(token)).Peers, time)));
        }

        if (pooler.Http is not null)
        {
            new ProxyEndpoints(config, pooler.Name, follower, report, controlled, clients).Map(server.App);
        }

        // No check would notice a proxy that waits for its status port, so the proxy fails, as it does for its other ports.
        await using var status = new StatusListener(pooler.Status, config, handoff, time, log);
        await status.StartAsync(routes => PoolerEndpoint.Map(routes, clients));
        if (status.Fault is { } fault)
        {
            handoff.Record.Fail(fault);
            throw new PgClusterException(Reason.InvalidConfiguration, $"poolers.status of {pooler.Name} cannot be used: {fault}");
        }

        await server.StartAsync();
        await handoff.ReadyAsync(cancellationToken);
        if (handoff.TakeInherited() is { } inherited)
        {
            ControlledPoolers.ContinueFrom(controlled, inherited);
        }

        server.Open();
        handoff.Orders.DrainAsync = server.UntilUnusedAsync;
        handoff.UntilAtRest = server.WaitUntilIdleAsync;
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Task[] work =
        [
            follower.RunAsync(
                readers.AddTo(
                    targetKeys.ReadAllAsync(stop.Token).AsWantedTargets(config.Etcd.PrimaryKey, CancellationToken.None), stop.Token),
                stop.Token),
            templateWatch.RunAsync(stop.Token),
            status.RunAsync(stop.Token, attempt.Asked),
            new LoopRunner(time, error => LogLoopFailed(log, error))
                .RunAsync(
                    [
                        ("logins", logins.RunAsync), ("server version", WatchVersionAsync), ("certificate renewal", WatchCertificateAsync),
                        .. clients.Loops,
                    ],
                    stop.Token),
            snapshots.TrackAsync(OnManagerWarning, stop.Token),
            report.RunAsync(
                () => Describe(pooler.Name, follower.State, templateWatch.Mistake ?? follower.State.Complaint, logins.Revision),
                stop.Token, attempt.Asked),
            .. controlled.Select(k => ControlledPoolers.ServeAsync(k, config, store, time, logs, stop.Token, attempt.Asked)),
        ];
        try
        {
            await server.RunUntilAsync(work, stop.Token, attempt.Asked);
        }
        finally
        {
            await stop.CancelAsync();
            await Task.WhenAll(work).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        void OnManagerWarning(string warning)
        {
            managerWarning = warning;
            LogManagerSilent(log, warning);
        }

        PrimaryKeyStream Track(IReadOnlyList<string> keys) =>
            new(store, keys, config.Proxy.PollInterval, config.Proxy.GetTimeout, time, logs.CreateLogger<PrimaryKeyStream>());

        Task WatchCertificateAsync(CancellationToken token) =>
            new CertificateRenewal(config, pooler.HostName, CertificateExpiry.PgBouncer, new(pooler.Host, pooler.Port), time, log)
                .RunAsync(ReloadAsync, token);

        // A reload could abort a server login, and with it the clients that wait for that login.
        async Task ReloadAsync(CancellationToken token)
        {
            await spacing.WaitForTurnAsync(token);
            await ServerLoginWait.RunAsync(console, config.Proxy.PoolerTimeout / 2, time, token);
            await console.ReloadAsync(token);
            spacing.NoteReload();
        }

        Task WatchVersionAsync(CancellationToken token) =>
            ServerVersionWatch.RunAsync(Track(ServerVersionWatch.Keys).ReadAllAsync(token), console.ReconnectAsync, time, token);
    }

    /// <summary>
    /// Returns the nodes from which ReaderStream chooses a standby; null if the template has no read-only entry. Even then it reads the
    /// members if none is known yet, because the validation of the template needs their addresses.
    /// </summary>
    private static async Task<IReadOnlyList<ClusterNode>?> ObserveAsync(
        PoolerTemplate template, MemberSnapshots snapshots, CancellationToken cancellationToken)
    {
        if (template.ReadEntries().HasReaders)
        {
            var snapshot = await snapshots.NowAsync(cancellationToken);
            return [.. (await snapshot.Observer.ObserveNodesAsync(cancellationToken)).Select(n => n.Node)];
        }

        if (snapshots.Last.Config.Nodes.Count == 0)
        {
            await snapshots.NowAsync(cancellationToken);
        }

        return null;
    }

    /// <summary>
    /// The agent of the server to which the pooler points; null if there is none. etcd is read only if the last known members lack that
    /// address, so that the logins can be updated while etcd is down.
    /// </summary>
    private static async Task<ISettingsAgent?> FindPrimaryAsync(PoolerFollower follower, MemberSnapshots snapshots, CancellationToken token)
    {
        return follower.State.Target is null ? null : Find(snapshots.Last) ?? Find(await snapshots.NowAsync(token));

        ISettingsAgent? Find(MemberSnapshot snapshot) =>
            snapshot.Config.Nodes.FirstOrDefault(n => new PrimaryAddress(n.Host, n.Port) == follower.State.Target?.Address) is { } node
                ? snapshot.Peers.Settings(node.Name)
                : null;
    }

    private static string Describe(string pooler, PoolerFollowerState state, string? mistake, long? loginRevision) =>
        new ProxyReport(
            pooler, state.Revision, state.Target?.Address.ToString(), state.LastError, ProductVersion.Text, state.Rehearsed,
            state.Objection, mistake, loginRevision)
            .ToJson();

    [LoggerMessage(2032, LogLevel.Warning, "{Warning}")]
    private static partial void LogManagerSilent(ILogger logger, string warning);

    [LoggerMessage(2702, LogLevel.Error, "Unexpected error in the proxy")]
    private static partial void LogLoopFailed(ILogger logger, Exception error);
}
