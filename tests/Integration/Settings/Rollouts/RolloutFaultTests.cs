using System.Globalization;
using PgCluster.Adapters.Postgres;
using PgCluster.Engine.Features.Settings;
using PgCluster.Engine.Managers.Native;
using PgCluster.Tests.Integration.Fixtures;
using PgCluster.Tests.Integration.Labs;
using static PgCluster.Tests.Integration.Settings.SettingsLab;

namespace PgCluster.Tests.Integration.Settings.Rollouts;

/// <summary>Whatever interrupts a rollout, all nodes end on one revision, replay WAL, and lose no commit.</summary>
[Collection<SettingsCluster>]
[Trait("Run", "all")]
public sealed class RolloutFaultTests(SettingsLab lab)
{
    private static CancellationToken Token => ClusterLab.Token;

    // The steps of an increase: 3 and 4 apply, 5 and 7 restart a standby, 11 pauses, 12 restarts the primary, 15 verifies, 16 accepts.
    public static TheoryData<string, int> Interruptions =>
        new MatrixTheoryData<string, int>(["agent", "primary"], [3, 4, 5, 7, 11, 12, 15, 16]).InSoakExcept(("agent", 12), ("primary", 7));

    // The agent runs the rollout, so the step at which its client is killed makes no difference.
    [Theory]
    [InlineData("client", 4)]
    [MemberData(nameof(Interruptions))]
    public async Task A_rollout_converges_after_a_process_is_killed_at_a_step(string victim, int step)
    {
        await SettleAsync();
        var primary = await lab.PrimaryAsync();
        var limit = int.Parse((await lab.ShowAsync("max_locks_per_transaction"))[0], CultureInfo.InvariantCulture) + 1;
        await using var writers = await lab.StartWritersAsync(4);
        using var client = lab.StartCommandLine("settings", "set", $"max_locks_per_transaction={limit}", "--json");
        var output = Task.WhenAll(client.StandardOutput.ReadToEndAsync(Token), client.StandardError.ReadToEndAsync(Token));

        // The last steps can pass between two polls.
        var isInStep = await UntilStepAsync(primary, step, () => client.HasExited);
        Assert.True(isInStep || (step >= 15 && client.ExitCode == 0), isInStep ? "" : string.Concat(await output));

        switch (victim)
        {
            case "client":
                client.Kill();
                break;
            case "agent":
                await lab.KillAsync("agent-" + primary);
                await lab.StartAgainAsync("agent-" + primary);
                break;
            default:
                await DataDirectoryProcesses.KillAllAsync(lab.FileOf(primary, ""), TimeProvider.System, Token);
                break;
        }

        await output;
        await lab.WaitUntilSoundAsync(Patience);
        await UntilOneRevisionAsync();
        Assert.Equal(0, (await writers.StopAsync(Token)).LostCommits);
        if (victim == "client")
        {
            Assert.Equal([limit.ToString(CultureInfo.InvariantCulture)], await lab.ShowAsync("max_locks_per_transaction"));
        }
    }

    [Fact]
    public async Task A_standby_that_does_not_start_rolls_the_change_back()
    {
        await SettleAsync();
        var (revision, before) = (await lab.RevisionAsync(), await lab.ShowAsync("unix_socket_directories"));
        var socket = Directory.CreateDirectory(Path.Combine(lab.Info.Path, "gone"));
        ClusterLab.Account?.Own(socket.FullName);
        var operation = await PlanLocallyAsync(Set(("unix_socket_directories", $"{before[0]},{socket.FullName}")));
        await using var writers = await lab.StartWritersAsync(4);

        // The first standby starts with the new value, and the second does not.
        var report = await operation.RunAsync(new BeforeStep(7, () => socket.Delete(recursive: true)), Token);

        Assert.True(report.Outcome == OperationOutcome.RolledBack, string.Join("\n", report.Steps.Select(step => step.Detail)));
        Assert.Contains(Restarts(operation.Plan)[1], report.Error, StringComparison.Ordinal);
        Assert.Equal(before, await lab.ShowAsync("unix_socket_directories"));
        Assert.Equal(revision, await lab.RevisionAsync());
        var gap = await writers.StopAsync(Token);
        Assert.Equal((0L, 0L), (gap.LostCommits, gap.ClientErrors));
    }

    [Fact]
    public async Task A_value_that_locks_the_agent_out_is_rolled_back_before_it_reaches_a_second_node()
    {
        await SettleAsync();
        var revision = await lab.RevisionAsync();
        var library = Path.Combine(lab.Info.Path, "vanishing.so");
        var directory = await lab.AskAsync("pg01", "SELECT setting FROM pg_config WHERE name = 'PKGLIBDIR'");
        File.CreateSymbolicLink(library, Path.Combine(directory, "tcn.so"));
        var operation = await PlanLocallyAsync(Set(("session_preload_libraries", library)));
        File.Delete(library);

        var report = await operation.RunAsync(null, Token);

        Assert.True(report.Outcome == OperationOutcome.RolledBack, string.Join("\n", report.Steps.Select(step => step.Detail)));
        Assert.Single(report.Steps, step => step is { Name: "apply", Phase: StepPhase.Run });
        Assert.Equal([""], await lab.ShowAsync("session_preload_libraries"));
        Assert.Equal(revision, await lab.RevisionAsync());
    }

    [Fact]
    [Trait("Run", "soak")]
    public async Task A_node_that_was_off_during_two_changes_returns_and_can_be_promoted()
    {
        await lab.WaitUntilSoundAsync();
        await lab.ApplyAsync(Set(("max_worker_processes", "9")));
        await SettleAsync();
        var away = (await lab.Cluster.GetNodesAsync(Token)).Last(node => node.Role == NodeRole.Standby).Name;
        await lab.KillAsync("agent-" + away);
        await lab.EndPostmasterAsync(away, UnixSignal.Interrupt);
        Assert.Contains(
            $"Suspend-PgClusterNode {away}", await lab.RefusalAsync(Set(("max_worker_processes", "20"))), StringComparison.Ordinal);
        await (await lab.Cluster.PrepareAsync(new NodeSuspensionRequest { Node = away, Why = "off" }, Token)).RunAsync(null, Token);

        await lab.ApplyAsync(Set(("max_worker_processes", "20"), ("maintenance_work_mem", "70MB")));
        await lab.ApplyAsync(Set(("max_worker_processes", "10")));
        await lab.StartAgainAsync("agent-" + away);
        await lab.Cluster.ResumeNodeAsync(away, "it@here", Token);

        // The standby starts with 10, restarts with 20 to replay the first change, and then restarts with 10 again.
        await UntilOneRevisionAsync();
        await lab.UntilAllShowAsync("max_worker_processes", "10");
        await lab.WaitUntilSoundAsync(Patience);
        var failover = await (await lab.Cluster.PrepareAsync(new FailoverRequest { Target = away }, Token)).RunAsync(null, Token);
        Assert.Equal((OperationOutcome.Succeeded, away), (failover.Outcome, failover.NewPrimary));
        Assert.Equal(["70MB"], await lab.ShowAsync("maintenance_work_mem"));
        Assert.DoesNotContain(
            "max_worker", await File.ReadAllTextAsync(lab.FileOf(away, "postgresql.auto.conf"), Token), StringComparison.Ordinal);
    }

    /// <summary>An operation that this process runs, so that the test can act between two steps.</summary>
    private async Task<SettingsOperation> PlanLocallyAsync(SettingsRequest request)
    {
        var operation = new SettingsOperation(new(lab.Store, lab.Peers, lab.Config, TimeProvider.System, NativeManager.Instance), request);
        await operation.PlanAsync(Token);
        return operation;
    }

    /// <summary>Waits until the agent that runs the operation has begun the step. Returns false if the operation ends first.</summary>
    private async Task<bool> UntilStepAsync(string host, int step, Func<bool> hasEnded)
    {
        while (!hasEnded())
        {
            var status = await lab.Peers.Operations(host).WatchAsync(null, 0, Token);
            if (status?.Events.Any(e => e.Started?.Number >= step) == true)
            {
                return true;
            }

            await Task.Delay(status is null ? 50 : 0, Token);
        }

        return false;
    }

    private async Task UntilOneRevisionAsync()
    {
        await lab.UntilAllShowAsync("pgcluster.revision", (await lab.RevisionAsync()).ToString(CultureInfo.InvariantCulture));
        var lsn = Lsn.Parse(await lab.AskAsync(await lab.PrimaryAsync(), "SELECT pg_current_wal_lsn()::text"));
        await Poll.UntilAsync(
            "every standby replays WAL",
            async () => (await lab.Cluster.GetNodesAsync(Token))
                .All(n => n.Role == NodeRole.Primary || (n.ReplayLsn is { } at && Lsn.Parse(at) >= lsn)),
            Patience);
    }

    /// <summary>Manages the settings, and performs the restarts that an earlier test has left pending.</summary>
    private async Task SettleAsync()
    {
        await lab.WaitUntilSoundAsync(Patience);
        if (await lab.RevisionAsync() == 0)
        {
            await lab.ApplyAsync(Set(("geqo_seed", "0.5")));
        }

        await Poll.UntilAsync(
            "no restart is pending",
            async () =>
            {
                var restart = await lab.Cluster.PrepareAsync(new RestartRequest { PendingOnly = true }, Token);
                if (restart.Plan.Steps.Count > 0)
                {
                    await restart.RunAsync(null, Token);
                }

                return restart.Plan.HasNothingToDo;
            },
            Patience);
        await lab.WaitUntilSoundAsync(Patience);

        // While the list changes, the agent arrives at another plan, and the client runs the operation itself.
        await Poll.UntilAsync(
            "both standbys are synchronous candidates",
            async () => (await lab.Cluster.GetNodesAsync(Token)).Count(node => node.SyncState == SyncState.Quorum) == 2,
            Patience);
    }

    private sealed class BeforeStep(int number, Action action) : IOperationObserver
    {
        public void StepStarting(PlanStep step, StepPhase phase)
        {
            if (step.Number == number && phase == StepPhase.Run)
            {
                action();
            }
        }

        public void StepFinished(StepReport report)
        {
        }
    }
}
