using Etcdserverpb;
using PgCluster.Adapters.Grpc;
using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Notifications;

/// <summary>What a receiver with only_problems gets from real agents.</summary>
[Trait("Run", "all")]
public sealed class OnCallTests : IDisposable
{
    private readonly WebReceiver _onCall = new();
    private readonly WebReceiver _chat = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public void Dispose()
    {
        _onCall.Dispose();
        _chat.Dispose();
    }

    [Fact]
    [Trait("Run", "soak")]
    public async Task A_planned_failover_is_no_problem_but_a_crash_and_its_failover_are()
    {
        await using var lab = new NotifyingLab();
        await StartAsync(lab);
        var planned = await (await lab.Cluster.PrepareAsync(new FailoverRequest(), Token)).RunAsync(null, Token);
        Assert.Equal(OperationOutcome.Succeeded, planned.Outcome);
        await lab.WaitUntilLedAndSoundAsync();

        // On a busy machine a node may be unhealthy for a moment.
        Assert.DoesNotContain(NotifyingLab.Events(_onCall), e => e["health"] is null);

        var old = await lab.PrimaryAsync();
        await lab.EndPostmasterAsync(old, UnixSignal.Kill);
        await Poll.UntilAsync("the failover is reported",
            () => _onCall.Got.Any(body => body.Contains("takeover", StringComparison.Ordinal)));
        await lab.WaitUntilLedAndSoundAsync();
        var primary = await lab.PrimaryAsync();
        await UntilTitleAsync(_chat, $"{old} rejoined the cluster as a standby");

        var standby = lab.Config.Nodes.Single(n => n.Name != old && n.Name != primary).Name;
        await lab.EndPostmasterAsync(standby, UnixSignal.Kill);
        await UntilTitleAsync(_onCall, $"PostgreSQL on {standby} crashed or was killed");
        Assert.Single(Titles(_onCall), $"Automatic failover from {old} to {primary}");
        Assert.All(NotifyingLab.Events(_onCall), e => Assert.True((bool)e["problem"]!));
    }

    [Theory]
    [Trait("Run", "soak")]
    [InlineData("manual", "Commits are blocked: too few synchronous standbys are streaming", "Commits are no longer blocked")]
    [InlineData("availability", "Commits no longer wait for a standby", "Commits wait for a standby again")]
    public async Task The_loss_of_all_standbys_is_reported_and_so_is_their_return(string mode, string begins, string ends)
    {
        await using var lab = new NotifyingLab { SynchronousMode = mode };
        await StartAsync(lab);
        var primary = await lab.PrimaryAsync();
        var standbys = lab.Config.Nodes.Select(n => n.Name).Where(n => n != primary).ToArray();
        foreach (var standby in standbys)
        {
            await lab.KillAsync("agent-" + standby);
            await lab.EndPostmasterAsync(standby, UnixSignal.Kill);
        }

        await UntilTitleAsync(_onCall, begins);
        await UntilTitleAsync(_onCall, "No standby is eligible for failover");
        foreach (var standby in standbys)
        {
            await lab.StartAgainAsync("agent-" + standby);
        }

        await UntilTitleAsync(_chat, ends);
        await UntilTitleAsync(_chat, "A standby is eligible for failover again");
        Assert.Single(Titles(_chat), begins);
        Assert.Single(Titles(_chat), ends);
        Assert.DoesNotContain(ends, Titles(_onCall));
    }

    [Fact]
    [Trait("Run", "soak")]
    public async Task A_full_etcd_is_reported_and_so_is_a_crash_meanwhile()
    {
        await using var lab = new NotifyingLab();
        await StartAsync(lab);
        var primary = await lab.PrimaryAsync();
        await AlarmAsync(lab, AlarmRequest.Types.AlarmAction.Activate);
        await Poll.UntilAsync("any message arrives", () => !_onCall.Got.IsEmpty);
        await UntilTitleAsync(_onCall, $"etcd is full and refuses writes (seen by the agent of {primary})");
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        Assert.Matches(@"(?m)^pgcluster_store_writable\{.*\} 0$",
            await http.GetStringAsync($"http://{lab.Config.Nodes[0].Http}/metrics", Token));

        await lab.EndPostmasterAsync(primary, UnixSignal.Kill);
        await UntilTitleAsync(_onCall, $"PostgreSQL on {primary} crashed or was killed (seen by the agent of {primary})");
        await UntilTitleAsync(_onCall, $"No agent reports a running primary (seen by the agent of {primary})");

        await AlarmAsync(lab, AlarmRequest.Types.AlarmAction.Deactivate);
        await UntilTitleAsync(_chat, $"etcd accepts writes again (seen by the agent of {primary})");
        await UntilTitleAsync(_chat, $"The cluster has a primary again (seen by the agent of {primary})");
        Assert.Single(Titles(_onCall), $"etcd is full and refuses writes (seen by the agent of {primary})");
    }

    [Fact]
    public async Task The_loss_of_etcd_and_the_step_down_that_follows_are_reported_without_it()
    {
        await using var lab = new NotifyingLab();
        await StartAsync(lab);
        var primary = await lab.PrimaryAsync();
        await lab.KillAsync(lab.EtcdName);
        await Poll.UntilAsync("any message arrives", () => !_onCall.Got.IsEmpty);
        await UntilTitleAsync(_onCall, $"etcd is unreachable (seen by the agent of {primary})");

        // Failsafe mode keeps the primary while all other agents respond. The remaining one still grants the standby lease.
        await lab.KillAsync("agent-" + lab.Config.Nodes.First(n => n.Name != primary).Name);
        await UntilTitleAsync(_onCall,
            $"PostgreSQL on {primary} stopped or restarted while etcd is unavailable (seen by the agent of {primary})");

        await lab.StartAgainAsync(lab.EtcdName);
        await UntilTitleAsync(_onCall, $"Primary {primary} stepped down and stopped PostgreSQL");
    }

    private static string?[] Titles(WebReceiver receiver) => [.. NotifyingLab.Events(receiver).Select(e => (string?)e["title"])];

    private static async Task UntilTitleAsync(WebReceiver receiver, string title)
    {
        try
        {
            await Poll.UntilAsync($"'{title}' arrives", () => Titles(receiver).Contains(title));
        }
        catch (TimeoutException e)
        {
            throw new TimeoutException($"{e.Message} Received: {string.Concat(receiver.Got)}", e);
        }
    }

    private static async Task AlarmAsync(NotifyingLab lab, AlarmRequest.Types.AlarmAction action)
    {
        using var channel = GrpcConnection.Open(new Uri(lab.Config.Etcd.Endpoints[0]));
        var etcd = new Etcdserverpb.Maintenance.MaintenanceClient(channel);
        var member = (await etcd.StatusAsync(new StatusRequest(), cancellationToken: Token)).Header.MemberId;
        await etcd.AlarmAsync(new AlarmRequest { Action = action, Alarm = AlarmType.Nospace, MemberID = member }, cancellationToken: Token);
    }

    private async Task StartAsync(NotifyingLab lab)
    {
        await lab.InitializeAsync();
        await lab.AddReceiversAsync($"""
            [[notifications]]
            name = "on-call"
            only_problems = true
            url_file = "{lab.Write("on-call.url", _onCall.Url)}"
            [[notifications]]
            name = "chat"
            url_file = "{lab.Write("chat.url", _chat.Url)}"
            """);

        // The restart of the agents may itself have been reported.
        _onCall.Got.Clear();
        _chat.Got.Clear();
    }
}
