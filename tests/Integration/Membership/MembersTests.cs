using System.Security.Cryptography;
using Npgsql;
using PgCluster.Adapters.Postgres;
using PgCluster.Engine.Cluster;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Features.Settings;
using PgCluster.Engine.Store;
using PgCluster.Playground;
using PgCluster.Tests.Integration.Fixtures;
using PgCluster.Tests.Integration.Labs;

namespace PgCluster.Tests.Integration.Membership;

/// <summary>Adds and removes nodes while the primary serves clients.</summary>
[Collection<MembersCluster>]
public sealed class MembersTests(MembersLab lab)
{
    private static CancellationToken Token => ClusterLab.Token;

    [Fact]
    public async Task A_node_is_added_with_a_base_backup_and_leaves_the_synchronous_list_before_its_removal()
    {
        await lab.WaitUntilSoundAsync();
        var primary = await lab.PrimaryAsync();
        var postmaster = lab.Postmaster(primary);
        await lab.StartAgentOfAsync("pg04");
        var request = Request("pg04") with { Why = "a test", Actor = "me@here" };
        var operation = await lab.Cluster.PrepareAsync(request, Token);
        var plan = operation.Plan;
        Assert.Equal(["member", "agents", "stream"], plan.Steps.Select(s => s.Name));

        var second = await lab.Cluster.PrepareAsync(request, Token);
        var added = await operation.RunAsync(null, Token);

        Assert.True(added.Outcome == OperationOutcome.Succeeded, added.Error);
        var node = (await lab.Cluster.GetNodesAsync(Token)).Single(n => n.Name == "pg04");
        Assert.Equal(
            (NodeRole.Standby, NodeState.Running, primary, "zone4", 3),
            (node.Role, node.State, node.Upstream, node.FailureDomain, node.Weight));
        await Poll.UntilAsync("commits wait for pg04 too", async () => await IsInSynchronousListAsync("pg04"));
        Assert.Equal((primary, postmaster), (await lab.PrimaryAsync(), lab.Postmaster(primary)));

        // The node cannot be added twice: not by an earlier plan, not by the same plan, and not by a new one.
        Assert.Equal(Reason.PlanStale, (await second.RunAsync(null, Token)).ErrorReason);
        Assert.Equal(Reason.PlanStale, (await Assert.ThrowsAsync<PgClusterException>(() => operation.RunAsync(null, Token))).Reason);
        Assert.Equal(Reason.InvalidArgument, (await Assert.ThrowsAsync<PgClusterException>(async () =>
            await (await lab.Cluster.PrepareAsync(request, Token)).RunAsync(null, Token))).Reason);

        var ownSetting = new SettingsRequest { Nodes = ["pg04"], Values = new Dictionary<string, string?> { ["work_mem"] = "9MB" } };
        Assert.Null((await (await lab.Cluster.PrepareAsync(ownSetting, Token)).RunAsync(null, Token)).Error);

        var removal = new RemoveNodeRequest { Name = "pg04", StopServer = true, Actor = "me@here" };
        var removed = await (await lab.Cluster.PrepareAsync(removal, Token)).RunAsync(null, Token);

        Assert.True(removed.Outcome == OperationOutcome.Succeeded, removed.Error);
        Assert.Equal(
            ["lock", "policy", "remove", "agents", "stop"],
            removed.Steps.Where(s => s.Phase == StepPhase.Run).Select(s => s.Name));
        Assert.False(await IsInSynchronousListAsync("pg04"));
        await Poll.UntilAsync("its server has stopped", () => DataDirectoryProcesses.FindPostmaster(request.DataDirectory) is null);
        Assert.DoesNotContain(await lab.Cluster.GetNodesAsync(Token), n => n.Name == "pg04");
        Assert.Equal((primary, postmaster), (await lab.PrimaryAsync(), lab.Postmaster(primary)));
        Assert.Equal(["remove-node", "add-node"], (await lab.Cluster.GetHistoryAsync(Token))
            .Where(r => r.Kind.EndsWith("-node", StringComparison.Ordinal) && r.Outcome == OperationOutcome.Succeeded).Take(2)
            .Select(r => r.Kind));

        // The settings stay until a new node takes that name.
        Assert.Contains("pg04", await NodesWithSettingsAsync());
        var successor = await lab.Cluster.PrepareAsync(Request("pg04") with { Wait = false, NoFailover = true }, Token);
        Assert.Null((await successor.RunAsync(null, Token)).Error);
        Assert.DoesNotContain("pg04", await NodesWithSettingsAsync());
        Assert.Null((await (await lab.Cluster.PrepareAsync(new RemoveNodeRequest { Name = "pg04" }, Token)).RunAsync(null, Token)).Error);
        await lab.WaitUntilSoundAsync();
    }

    [Fact]
    [Trait("Run", "all")]
    public async Task A_directory_of_another_cluster_is_refused_and_stays_as_it_is()
    {
        await lab.WaitUntilSoundAsync();
        await lab.StartAgentOfAsync("pg05");
        var request = Request("pg05");
        await ServerProcess.RunAsServerUserAsync(
            Path.Combine(PlaygroundPrograms.Find().PostgresBin, "initdb"), "-D", request.DataDirectory, "-U", "postgres", "-A", "trust",
            "--no-sync", "--no-instructions");
        var control = Path.Combine(request.DataDirectory, "global", "pg_control");
        var before = SHA256.HashData(await File.ReadAllBytesAsync(control, Token));

        var report = await (await lab.Cluster.PrepareAsync(request, Token)).RunAsync(null, Token);

        Assert.Equal((OperationOutcome.RolledBack, Reason.ForeignServer), (report.Outcome, report.ErrorReason));
        Assert.Contains("belongs to another cluster", report.Error, StringComparison.Ordinal);
        Assert.Equal(before, SHA256.HashData(await File.ReadAllBytesAsync(control, Token)));
        Assert.Null(DataDirectoryProcesses.FindPostmaster(request.DataDirectory));
        Assert.Null(await lab.Store.GetAsync(StoreKeys.Members + "pg05", Token));
        await lab.WaitUntilSoundAsync();
    }

    [Theory]
    [InlineData("pg06", true, "pg06 streams")]
    [InlineData("pg07", false, "pg07 streams; no active replication slot was found for pg07", Traits = ["Run", "soak"])]
    [Trait("Run", "all")]
    public async Task Adding_a_node_waits_for_a_late_slot_but_does_not_require_one(string name, bool slotAppears, string result)
    {
        await lab.WaitUntilSoundAsync();
        var (primary, slot) = (await lab.PrimaryAsync(), SlotName.Of(name));

        // The leader cannot create the node's slot while a temporary slot has its name.
        await using var session = await lab.ConnectAsync(primary);
        await using var reserve = new NpgsqlCommand($"SELECT pg_create_physical_replication_slot('{slot}', temporary => true)", session);
        await reserve.ExecuteNonQueryAsync(Token);
        await lab.StartAgentOfAsync(name);

        var adding = (await lab.Cluster.PrepareAsync(Request(name), Token)).RunAsync(null, Token);
        await Poll.UntilAsync($"commits wait for {name}", () => IsInSynchronousListAsync(name), SlotQueries.Patience);
        if (slotAppears)
        {
            await session.CloseAsync();
        }

        var added = await adding;

        var active = await lab.SqlAsync(
            primary, $"SELECT count(*) FROM pg_replication_slots WHERE slot_name = '{slot}' AND active AND NOT temporary");
        var removal = await lab.Cluster.PrepareAsync(new RemoveNodeRequest { Name = name, StopServer = true }, Token);
        Assert.Equal(OperationOutcome.Succeeded, (await removal.RunAsync(null, Token)).Outcome);
        Assert.True(added.Outcome == OperationOutcome.Succeeded, added.Error);
        Assert.Equal((slotAppears ? "1" : "0", result), (active, added.Steps.Single(s => s.Name == "stream").Detail));
    }

    [Fact]
    [Trait("Run", "all")]
    public async Task The_primary_is_not_removed()
    {
        await lab.WaitUntilSoundAsync();
        var plan = (await lab.Cluster.PrepareAsync(new RemoveNodeRequest { Name = await lab.PrimaryAsync() }, Token)).Plan;

        Assert.Empty(plan.Steps);
        Assert.Contains("Invoke-PgFailover", plan.Checks.Single(c => c.Name == "NotThePrimary").Remedy, StringComparison.Ordinal);
    }

    private AddNodeRequest Request(string name)
    {
        return new AddNodeRequest
        {
            Name = name,
            Host = "127.0.0.1",
            Port = lab.Ports.Take(),
            Agent = $"127.0.0.1:{lab.Ports.Take()}",
            Http = $"127.0.0.1:{lab.Ports.Take()}",
            DataDirectory = Path.Combine(lab.Info.Path, name, "data"),
            FailureDomain = "zone4",
            Weight = 3,
            Timeout = TimeSpan.FromMinutes(3),
        };
    }

    private async Task<IEnumerable<string>> NodesWithSettingsAsync() =>
        SettingsRecord.Read(await lab.Store.GetAsync(StoreKeys.Settings, Token))!.Current.Settings!.Nodes.Keys;

    private async Task<bool> IsInSynchronousListAsync(string node) =>
        SynchronousPolicyRecord.FromJson((await lab.Store.GetAsync(StoreKeys.Synchronous, Token))?.Value)!.InForce
            .Any(p => p.Standbys.Contains(node));
}
