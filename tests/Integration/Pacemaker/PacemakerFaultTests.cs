using PgCluster.Client;
using PgCluster.Playground.Pacemaker;
using PgCluster.Tests.Integration.Fixtures;
using PgCluster.Tests.Integration.Labs;

namespace PgCluster.Tests.Integration.Pacemaker;

/// <summary>Faults under a real Pacemaker. None may leave a pooler paused.</summary>
[Collection(PacemakerGroup.Name)]
[Trait("Run", "all")]
public sealed class PacemakerFaultTests(PacemakerCluster cluster)
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [Trait("Run", "soak")]
    [InlineData("recheck")]
    [InlineData("move")]
    public async Task Losing_the_synchronous_standby_after_planning_rolls_the_failover_back_and_resumes_the_poolers(string step)
    {
        await cluster.WaitUntilSoundAsync();
        var from = await cluster.PrimaryAsync();
        var operation = await cluster.Cluster.PrepareAsync(new FailoverRequest(), Token);
        var plan = operation.Plan;
        try
        {
            var report = await operation.RunAsync(new Before(step, () => cluster.Hosts.StopPacemakerAsync(plan.To!, Token)), Token);

            Assert.True(report.Outcome == OperationOutcome.RolledBack, $"{report.Outcome}: {report.Error}");
            Assert.Equal(step, report.Steps.Last(s => s.Phase == StepPhase.Run).Name);
            Assert.Equal(step == "move", report.Steps.Any(s => s is { Name: "pause", Phase: StepPhase.Undo, Succeeded: true }));
            Assert.Equal((from, from), (report.NewPrimary, await cluster.PrimaryAsync()));
            await AssertServedByAsync(from);
        }
        finally
        {
            await cluster.Hosts.StartPacemakerAsync(plan.To!, Token);
        }

        await cluster.WaitUntilSoundAsync();
    }

    [Fact]
    public async Task A_move_that_times_out_is_undone_and_the_resulting_primary_serves_clients()
    {
        await cluster.WaitUntilSoundAsync();
        await using var meter = await ClusterLab.StartWritersAsync(cluster.ClientUri, 2);
        await using var impatient = ClusterConnection.Open(
            cluster.Hosts.ConfigFile, new Dictionary<string, string>
            {
                ["failover.pause_timeout"] = "1s",
                ["failover.migrate_timeout"] = "2s",
                ["failover.undo_timeout"] = "120s"
            });
        var report = await (await impatient.PrepareAsync(new FailoverRequest(), Token)).RunAsync(null, Token);

        Assert.True(
            report is { Outcome: OperationOutcome.RolledBack, ErrorReason: Reason.PlanStale },
            $"{report.Outcome}: {report.Error}\n{await cluster.ShowAsync()}");


        // The undo says that a node "is the primary" or "is still the primary", depending on how far Pacemaker had come.
        Assert.Contains(report.Steps, s => s is { Name: "move", Phase: StepPhase.Undo }
            && s.Detail.Replace("is still ", "is ", StringComparison.Ordinal)
                .Contains($"; {report.NewPrimary} is the primary", StringComparison.Ordinal));

        // Pacemaker may still complete the transition that it has begun.
        await cluster.WaitUntilSoundAsync();
        await AssertServedByAsync(await cluster.PrimaryAsync());
        var gap = await meter.StopAsync(CancellationToken.None);
        Assert.Equal((0L, 0L), (gap.LostCommits, gap.DoubledCommits));
    }

    [Fact]
    [Trait("Run", "soak")]
    public async Task A_power_cut_of_the_target_during_promotion_leaves_no_pooler_paused()
    {
        await cluster.WaitUntilSoundAsync();
        var operation = await cluster.Cluster.PrepareAsync(new FailoverRequest(), Token);
        var plan = operation.Plan;
        try
        {
            var report = await operation.RunAsync(new Before("promote", () => cluster.Hosts.Host(plan.To!).PowerOffAsync(Token)), Token);

            Assert.True(report.Outcome != OperationOutcome.Succeeded, $"{report.Outcome}\n{await cluster.ShowAsync()}");
            Assert.Contains(report.Steps, s => s is { Name: "move", Phase: StepPhase.Undo or StepPhase.Release, Succeeded: true });
            Assert.All(
                (await cluster.Cluster.GetPoolersAsync(Token)).Where(p => p.Name != plan.To),
                p => Assert.Equal(PoolerState.Active, p.State));
            Assert.Empty((await PacemakerHosts.ReadAsync(cluster.Hosts.Host(plan.From!), Token)).Moves);
        }
        finally
        {
            await cluster.Hosts.BootAsync(plan.To!, Token);
        }

        // Pacemaker should restart a server that was demoted before any promotion. Otherwise an operator must.
        await cluster.Hosts.WaitUntilOnlineAsync(plan.To!, PacemakerCluster.Patience, Token);
        foreach (var node in cluster.Config.Nodes)
        {
            await cluster.Hosts.LetBackAsync(node.Name, Token);
        }

        await cluster.WaitUntilSoundAsync();
    }

    [Fact]
    [Trait("Run", "soak")]
    public async Task A_failover_succeeds_while_Pacemaker_is_stopped_on_one_node()
    {
        await cluster.WaitUntilSoundAsync();
        var bystander = (await cluster.Cluster.GetNodesAsync(Token))
            .Single(n => n is { Role: NodeRole.Standby, SyncState: not SyncState.Sync }).Name;
        await cluster.Hosts.StopPacemakerAsync(bystander, Token);
        try
        {
            IOperation failover = null!;
            await PacemakerCluster.WaitUntilAsync(
                "Pacemaker has noticed, and may promote the other standby",
                async () => (failover = await cluster.Cluster.PrepareAsync(new FailoverRequest(), Token)).Plan.Steps.Count > 0);
            var plan = failover.Plan;
            Assert.DoesNotContain(bystander, plan.Steps[^1].Node, StringComparison.Ordinal);

            var report = await failover.RunAsync(null, Token);
            Assert.True(
                report.Outcome == OperationOutcome.Succeeded, $"{report.Error}\n{(report.Error is null ? "" : await cluster.ShowAsync())}");
            await AssertServedByAsync(report.NewPrimary!);
            var checks = await cluster.Cluster.CheckAsync(Token);
            Assert.Contains(
                checks,
                c => c is { Name: "MemberOnline", Status: CheckStatus.Failed } && c.Evidence.Contains(bystander, StringComparison.Ordinal));
        }
        finally
        {
            await cluster.Hosts.StartPacemakerAsync(bystander, Token);
        }

        await cluster.WaitUntilSoundAsync();
    }

    [Fact]
    [Trait("Run", "soak")]
    public async Task A_forced_failover_succeeds_while_the_host_of_the_asynchronous_standby_is_frozen()
    {
        await cluster.WaitUntilSoundAsync();
        var frozen = (await cluster.Cluster.GetNodesAsync(Token))
            .Single(n => n is { Role: NodeRole.Standby, SyncState: not SyncState.Sync }).Name;

        // Every request to a frozen host times out. A request to a host without power may fail sooner.
        await cluster.Hosts.Host(frozen).FreezeAsync(Token);
        try
        {
            await cluster.WaitUntilSaidAsync(
                $"Pacemaker reports {frozen} as offline", c => c is { Name: "MemberOnline", Status: CheckStatus.Failed });
            var request = new FailoverRequest { Force = true };
            IOperation failover = null!;
            await PacemakerCluster.WaitUntilAsync(
                "the synchronous standby can be promoted",
                async () => (failover = await cluster.Cluster.PrepareAsync(request, Token)).Plan.Steps.Count > 0);

            var report = await failover.RunAsync(null, Token);

            Assert.True(report.Outcome == OperationOutcome.Succeeded, $"{report.Outcome}: {report.Error}");
            Assert.Equal(failover.Plan.To, await cluster.PrimaryAsync());
            await AssertServedByAsync(failover.Plan.To!, without: frozen);
        }
        finally
        {
            await cluster.Hosts.Host(frozen).PowerOffAsync(Token);
            await cluster.Hosts.BootAsync(frozen, Token);
        }

        await cluster.WaitUntilSoundAsync();
    }

    [Fact]
    public async Task A_host_of_the_primary_that_is_lost_is_replaced_by_Pacemaker_and_the_poolers_follow()
    {
        await cluster.WaitUntilSoundAsync();
        var from = await cluster.PrimaryAsync();
        var next = (await cluster.Cluster.GetNodesAsync(Token)).Single(n => n.SyncState == SyncState.Sync).Name;
        await cluster.Hosts.Host(from).PowerOffAsync(Token);
        try
        {
            await cluster.WaitUntilPublishedAsync(next);
            Assert.Equal(next, await cluster.PrimaryAsync());
            await AssertServedByAsync(next, without: from);
        }
        finally
        {
            await cluster.Hosts.BootAsync(from, Token);
        }

        // The agent restarts the server unless it has diverged, in which case it reports that a repair is needed.
        await cluster.Hosts.WaitUntilOnlineAsync(from, PacemakerCluster.Patience, Token);
        await cluster.WaitUntilSaidAsync(
            "the lost server is back, or has to be repaired",
            c => c is { Name: "NoLockFile", Status: CheckStatus.Failed } || DoesNotStream(c, from),
            or: n => n.Name == from && n is { Role: NodeRole.Standby, State: NodeState.Running });
        Assert.All(await cluster.Cluster.GetPoolersAsync(Token), p => Assert.Equal(PoolerState.Active, p.State));
        if ((await cluster.Cluster.GetNodesAsync(Token)).Single(n => n.Name == from).State != NodeState.Running)
        {
            await RepairAsync(new RepairRequest { Node = from });
        }

        await cluster.WaitUntilSoundAsync();
    }

    [Fact]
    [Trait("Run", "soak")]
    public async Task A_repair_does_not_disturb_a_start_that_Pacemaker_has_begun()
    {
        await cluster.WaitUntilSoundAsync();
        var node = (await cluster.Cluster.GetNodesAsync(Token))
            .Single(n => n is { Role: NodeRole.Standby, SyncState: not SyncState.Sync }).Name;
        await using var start = new HeldStart(cluster, node);
        await start.RestartAndHoldAsync(Token);

        var repair = await cluster.Cluster.PrepareAsync(new RepairRequest { Node = node }, Token);
        var report = await repair.RunAsync(new Before("stream", start.ReleaseAsync), Token);

        Assert.True(report.Outcome == OperationOutcome.Succeeded, $"{report.Error}\n{await cluster.ShowAsync()}");
        Assert.Contains(report.Steps, step => step.Name == "follow");
        await cluster.WaitUntilSoundAsync();
        Assert.False(await start.HasControllerExitedAsync(Token));
    }

    [Theory]
    [Trait("Run", "soak")]
    [InlineData(RepairMethod.Rewind)]
    [InlineData(RepairMethod.Clone)]
    public async Task A_diverged_server_rejoins_after_a_repair(RepairMethod method)
    {
        await cluster.WaitUntilSoundAsync();
        var from = await cluster.PrimaryAsync();
        await MakeDivergeAsync(from);

        // The resource agent leaves no lock file on the last server of a partition. That server starts but cannot stream.
        await cluster.WaitUntilSaidAsync($"{from} is said not to stream", c => DoesNotStream(c, from));
        await RepairAsync(new RepairRequest { Node = from, Method = method });

        // The resource agent chooses the upstream, also at the next failover.
        Assert.Equal("t", await cluster.Hosts.QueryAsync(
            from, "select count(*) = 0 from pg_file_settings where name = 'primary_conninfo' and sourcefile like '%postgresql.auto.conf'",
            Token));
        var moved = await cluster.FailOverAsync(new FailoverRequest());
        Assert.True(moved.Outcome == OperationOutcome.Succeeded, moved.Error);
        await cluster.WaitUntilSoundAsync();
        Assert.Equal("", await cluster.Hosts.QueryAsync(from, "select to_regclass('public.nobody_has')", Token));
    }

    [Fact]
    [Trait("Run", "soak")]
    public async Task Without_quorum_a_failover_is_refused_and_no_pooler_is_paused()
    {
        await cluster.WaitUntilSoundAsync();
        var primary = await cluster.PrimaryAsync();
        string[] others = [.. cluster.Config.Nodes.Select(n => n.Name).Where(n => n != primary)];
        foreach (var other in others)
        {
            await cluster.Hosts.LeaveAsync(other, Token);
        }

        try
        {
            await PacemakerCluster.WaitUntilAsync(
                "its quorum is lost",
                async () => (await PacemakerHosts.ReadAsync(cluster.Hosts.Host(primary), Token)) is { HasQuorum: false });
            var plan = (await cluster.Cluster.PrepareAsync(new FailoverRequest(), Token)).Plan;

            Assert.Empty(plan.Steps);
            Assert.Contains(
                plan.Checks, c => c.Status == CheckStatus.Failed && c.Reason is Reason.PacemakerUnavailable or Reason.NoPrimary);
            Assert.Contains(
                await cluster.Cluster.CheckAsync(Token),
                c => c is { Name: "PacemakerQuorum", Status: CheckStatus.Failed, Reason: Reason.NoQuorum });
            Assert.All(await cluster.Cluster.GetPoolersAsync(Token), p => Assert.Equal(PoolerState.Active, p.State));
        }
        finally
        {
            foreach (var other in others)
            {
                await cluster.Hosts.JoinAsync(other, Token);
            }
        }

        // An operator must clear the failures that Pacemaker counted without quorum.
        await cluster.Hosts.WaitUntilOnlineAsync(primary, PacemakerCluster.Patience, Token);
        await cluster.Hosts.WaitUntilSoundAsync(PacemakerCluster.Patience, Token);
        await cluster.Hosts.CleanUpAsync(cluster.Hosts.Host(primary), null, Token);
        await cluster.WaitUntilSoundAsync();
    }

    private async Task RepairAsync(RepairRequest request)
    {
        // After a partition, both sides need a moment to agree on the primary.
        IOperation repair = null!;
        await PacemakerCluster.WaitUntilAsync(
            "its repair may begin", async () => (repair = await cluster.Cluster.PrepareAsync(request, Token)).Plan.Steps.Count > 0);
        var report = await repair.RunAsync(null, Token);
        Assert.True(
            report.Outcome == OperationOutcome.Succeeded, $"{report.Error}\n{(report.Error is null ? "" : await cluster.ShowAsync())}");
        await cluster.WaitUntilSoundAsync();
    }

    /// <summary>True if the check reports that a running server does not stream.</summary>
    private static bool DoesNotStream(PreflightCheck check, string node) =>
        check is { Name: "StandbyStreams", Status: CheckStatus.Failed } && check.Evidence.Contains(node, StringComparison.Ordinal)
        && !check.Evidence.Contains("not respond", StringComparison.Ordinal);

    /// <summary>The node's server, which is the primary, gets writes that no other has, and another takes its place.</summary>
    private async Task MakeDivergeAsync(string from)
    {
        var next = (await cluster.Cluster.GetNodesAsync(Token)).Single(n => n.SyncState == SyncState.Sync).Name;

        // The successor is disconnected last, so that no other standby has more WAL.
        foreach (var other in cluster.Config.Nodes.Select(n => n.Name).Where(n => n != from).OrderBy(n => n == next))
        {
            await cluster.Hosts.Network.CutAsync(cluster.Hosts.Host(from), cluster.Hosts.Host(other));
        }

        try
        {
            // Commits locally, before the primary notices the partition and is stopped.
            await cluster.Hosts.QueryAsync(from, "set synchronous_commit = local; create table nobody_has as select 1", Token);
            await cluster.WaitUntilPublishedAsync(next);

            // The network heals only after the old primary has stopped. During its shutdown, it would still send the diverged WAL to
            // the third node, because their connection is only interrupted.
            await PacemakerCluster.WaitUntilAsync(
                $"{from} is stopped",
                async () => (await cluster.Cluster.GetNodesAsync(Token)).Single(n => n.Name == from).State == NodeState.Stopped);
        }
        finally
        {
            await cluster.Hosts.Network.HealAsync();
        }

        await cluster.Hosts.WaitUntilOnlineAsync(from, PacemakerCluster.Patience, Token);
    }

    /// <summary>Asserts that every pooler is active and points to that node.</summary>
    private async Task AssertServedByAsync(string node, string? without = null)
    {
        var address = cluster.Hosts.Host(node).Address;
        foreach (var pooler in cluster.Config.Poolers.Where(p => p.Name != without))
        {
            await PacemakerCluster.WaitUntilAsync(
                $"{pooler.Name} leads to {node}", async () => await TryReachAsync(pooler.Name) == address);
        }

        Assert.All(
            (await cluster.Cluster.GetPoolersAsync(Token)).Where(p => p.Name != without), p => Assert.Equal(PoolerState.Active, p.State));
    }

    /// <summary>Does something before a step begins, and lets it wait for that.</summary>
    private sealed class Before(string name, Func<Task> action) : IOperationObserver
    {
        public void StepStarting(PlanStep step, StepPhase phase)
        {
            if (step.Name == name && phase == StepPhase.Run)
            {
                Task.Run(action).GetAwaiter().GetResult();
            }
        }

        public void StepFinished(StepReport step)
        {
        }
    }

    private async Task<string?> TryReachAsync(string pooler)
    {
        try
        {
            return await cluster.ReachAsync(pooler);
        }
        catch (Npgsql.NpgsqlException)
        {
            return null;
        }
    }
}
