using Microsoft.Extensions.Logging;
using PgCluster.Adapters.Etcd;
using PgCluster.Adapters.Pacemaker;
using PgCluster.Adapters.Postgres;
using PgCluster.Adapters.Process;
using PgCluster.Agent.Services;
using PgCluster.Client;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Membership;
using PgCluster.Engine.Nodes;
using PgCluster.Engine.Pacemaker;

namespace PgCluster.Agent.Hosting;

/// <summary>
/// <c>pgcluster supervise</c>: the agent of one node, keeper of the poolers whose keeper is this agent. Whenever the cluster's nodes change it ends its work as on a restart
/// and begins anew in the same process; while its node is none of them it waits and leaves the server alone. Under Pacemaker the nodes are those of the file.
/// </summary>
internal sealed partial class SuperviseHost(LoadedConfig loaded, EtcdStore store, NodeParts parts, DaemonHandoff handoff, TimeProvider time, ILoggerFactory logs)
{
    public static async Task<int> RunAsync(LoadedConfig loaded, string nodeName, bool rehearses, CancellationToken cancellationToken)
    {
        nodeName = loaded.Config.NodeNamed(nodeName);
        var time = TimeProvider.System;
        using var signals = new StopSignals(cancellationToken);
        using var logs = Daemon.CreateLogs();
        await using var store = new EtcdStore(StoreOptions.From(loaded.Config), time, logs.CreateLogger<EtcdStore>());
        await using var parts = new NodeParts(time, logs);
        (NodeConfig Self, PacemakerTools Tools)? pacemaker = null;
        if (loaded.Config is { Manager: ClusterManager.Pacemaker } config)
        {
            var self = config.Nodes.FirstOrDefault(n => n.Name == nodeName) ?? throw new PgClusterException(
                Reason.NodeNotFound, $"no node is named {nodeName}; the configuration has {string.Join(", ", config.Nodes.Select(n => n.Name))}") { Target = nodeName };
            var tools = new PacemakerTools(config.Pacemaker, time);
            self = await PacemakerDataDirectory.CompleteAsync(self, tools, config.Pacemaker, time, logs.CreateLogger<PacemakerSupervisor>(), signals.Token);
            await parts.UseAsync(config, self);
            pacemaker = (self, tools);
        }

        await using var handoff = await DaemonHandoff.StartAsync(loaded.Config, $"supervise-{nodeName}", rehearses, time, logs.CreateLogger<DaemonHandoff>(), signals.Token);
        var host = new SuperviseHost(loaded, store, parts, handoff, time, logs);
        while (!signals.Token.IsCancellationRequested)
        {
            var replaced = pacemaker is { } under ? host.WorkAsync(under.Self, under.Tools, handoff.Next, signals.Token) : host.WorkOrWaitAsync(nodeName, handoff.Next, signals.Token);
            if (await replaced)
            {
                await parts.DisposeAsync();
                await handoff.EndStreamsAsync(signals.Token);
                break;
            }
        }

        return 0;
    }

    /// <summary>Returns when the cluster's nodes have changed, a successor asks for the work, or the token ends it. True when a successor has it.</summary>
    private async Task<bool> WorkOrWaitAsync(string nodeName, HandoffAttempt attempt, CancellationToken cancellationToken)
    {
        var log = logs.CreateLogger<SuperviseHost>();
        var members = await ReadMembersAsync(store, log, cancellationToken);
        var membership = new ClusterMembership(loaded.Config, members);
        if (membership.Config.Nodes.FirstOrDefault(n => n.Name == membership.Config.NodeNamed(nodeName)) is { } member)
        {
            var self = MemberRule.WithOwnPaths(loaded.Config, member, directory => File.Exists(Path.Combine(directory, "PG_VERSION")));
            if (self != member)
            {
                LogOwnPaths(log, member.DataDirectory, member.LogFile, self.DataDirectory, self.LogFile);
            }

            await parts.UseAsync(membership.Config, self);
            return await WorkAsync(self, membership, attempt, cancellationToken);
        }

        await handoff.ReadyAsync(cancellationToken);
        if (members.Records.GetValueOrDefault(nodeName) is { Removed: true } record)
        {
            LogRemoved(log, nodeName, record.By ?? "somebody");
            await LeaveAsync(parts, record.StopServer, log);
        }
        else
        {
            LogNoMember(log, nodeName, string.Join(", ", membership.Config.Nodes.Select(n => n.Name)));
        }

        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, attempt.Asked);
        await MemberWatch.WaitForChangeAsync(store, membership, loaded.Config.Agent.ProbeInterval, time, either.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return await GiveIfAskedAsync(attempt, cancellationToken);
    }

    private static async Task LeaveAsync(NodeParts parts, bool stopServer, ILogger log)
    {
        try
        {
            await parts.LeaveAsync(stopServer);
        }
        catch (PgClusterException e)
        {
            LogNotStopped(log, e.Message);
        }
    }

    private async Task<bool> WorkAsync(NodeConfig self, ClusterMembership membership, HandoffAttempt attempt, CancellationToken cancellationToken)
    {
        var config = membership.Config;
        await using var services = new NodeServices(self, config, store, parts, handoff, time, logs);
        await using var node = new NodeSupervisor(
            self, membership, parts.Server, new DataDirectory(self.Name, self.DataDirectory), store, services.Peers, services.Consensus, parts.Guard,
            time, logs.CreateLogger<NodeSupervisor>(), ProductVersion.Text, Environment.MachineName, RoleHookProgram.Of(config.Roles, time));
        var handover = new StopHandover(self.Name, config, store, services.Peers, time, logs.CreateLogger<StopHandover>());
        var agentStop = new AgentStop(config, node, handover, time, logs.CreateLogger<AgentStop>());
        var listening = services.ListenAsync(node, new FailoverMigration(new(store, services.Peers, config, time)), loaded);
        await handoff.PrepareAsync(() => Task.WhenAll(listening, node.LookAsync(cancellationToken)));
        await services.InheritAsync(cancellationToken);
        node.GoOnFrom(parts.Memory);

        using var stop = new CancellationTokenSource();
        var working = services.RunAsync(node, attempt, stop, handover.EndAsync);
        var changed = membership.Changed.ContinueWith(_ => stop.CancelAsync(), CancellationToken.None, TaskContinuationOptions.None, TaskScheduler.Default);
        var ending = StopWhenAskedAsync(agentStop, stop, cancellationToken);
        await working.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await stop.CancelAsync();
        await Task.WhenAll(ending, membership.Changed.IsCompleted ? changed : Task.CompletedTask).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await agentStop.StopServerAsync();
        await working;
        parts.Memory = node.Memory;
        if (!attempt.Asked.IsCancellationRequested)
        {
            return false;
        }

        // A leader renews its lease until its next agent does: that one may need seconds for its first round.
        node.AwaitRelief();
        if (!await GiveIfAskedAsync(attempt, cancellationToken))
        {
            return false;
        }

        await node.UntilRelievedAsync();
        return true;
    }

    private async Task<bool> WorkAsync(NodeConfig self, PacemakerTools pacemaker, HandoffAttempt attempt, CancellationToken cancellationToken)
    {
        await using (var services = new NodeServices(self, loaded.Config, store, parts, handoff, time, logs))
        {
            await using var servers = new ServerProbe(loaded.Config, time);
            await using var node = new PacemakerSupervisor(
                self, loaded.Config, parts.Server, servers, pacemaker, store, time, logs.CreateLogger<PacemakerSupervisor>(), ProductVersion.Text, Environment.MachineName);
            await Task.WhenAll(services.ListenAsync(node, new PacemakerMigration(node.Commands), loaded), node.LookAsync(cancellationToken));
            await services.InheritAsync(cancellationToken);
            using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
            await services.RunAsync(node, attempt, stop);
        }

        return await GiveIfAskedAsync(attempt, cancellationToken);
    }

    private async Task<bool> GiveIfAskedAsync(HandoffAttempt attempt, CancellationToken cancellationToken) =>
        attempt.Asked.IsCancellationRequested && await handoff.GiveAsync(attempt, parts.Poolers, parts.Memory, cancellationToken);

    /// <summary>Ends the work when the process is asked to: after its handover, which needs the agent at work.</summary>
    private static async Task StopWhenAskedAsync(AgentStop agentStop, CancellationTokenSource stop, CancellationToken asked)
    {
        using var either = CancellationTokenSource.CreateLinkedTokenSource(asked, stop.Token);
        await Task.Delay(Timeout.InfiniteTimeSpan, either.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!stop.IsCancellationRequested)
        {
            try
            {
                await agentStop.HandOverAsync(stop.Token);
            }
            finally
            {
                // Whatever becomes of it: who is asked to stop stops.
                await stop.CancelAsync();
            }
        }
    }

    /// <summary>What stands in the store. One that does not answer keeps nobody from serving: the agent sees to it that nothing is done by what it could not read.</summary>
    private static async Task<Members> ReadMembersAsync(EtcdStore store, ILogger log, CancellationToken cancellationToken)
    {
        try
        {
            return await Members.ReadAsync(store, cancellationToken);
        }
        catch (PgClusterException e)
        {
            LogNotRead(log, e.Message);
            return Members.Unread;
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            return Members.Unread;
        }
    }

    [LoggerMessage(5001, LogLevel.Warning, "{Node} was removed from the cluster by {By}: its server is left alone until it is added again")]
    private static partial void LogRemoved(ILogger logger, string node, string by);

    [LoggerMessage(5002, LogLevel.Warning, "No node is named {Node}, there are {Nodes}: waiting until it is added (Add-PgClusterNode)")]
    private static partial void LogNoMember(ILogger logger, string node, string nodes);

    [LoggerMessage(5004, LogLevel.Error, "The server could not be stopped: {Error}")]
    private static partial void LogNotStopped(ILogger logger, string error);

    [LoggerMessage(5003, LogLevel.Warning, "The cluster's nodes are those of the file until etcd answers: {Error}")]
    private static partial void LogNotRead(ILogger logger, string error);

    [LoggerMessage(5005, LogLevel.Warning, "etcd names data_directory '{Data}' and log_file '{Log}'; this agent takes '{OwnData}' and '{OwnLog}'. To change them, change its configuration file")]
    private static partial void LogOwnPaths(ILogger logger, string data, string log, string ownData, string ownLog);
}
