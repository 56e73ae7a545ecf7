using System.Text.Json;
using PgCluster.Adapters.Postgres;
using PgCluster.Adapters.Process;
using PgCluster.Engine.Store;
using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Backups.Restores;

/// <summary>The surviving rows and the lost writes of all nodes must together be exactly the acknowledged commits.</summary>
[Trait("Run", "all")]
public sealed class LostBranchTests
{
    private readonly List<int> _ledger = [];

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [Trait("Run", "soak")]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_returned_site_yields_the_commits_of_a_failover_that_the_history_lacks(bool hasBackups)
    {
        await using var lab = new SiteLab(hasBackups);
        await lab.InitializeAsync();
        await CreateLedgerAsync(lab, hasBackups);

        // The site b is off while the site main commits, fails over with a loss, and commits again.
        await PowerOffAsync(lab, "pg03", "pg04");
        await CommitAsync(lab, 10);
        await lab.WriteAsync("SELECT pg_switch_wal()");
        await CommitAsync(lab, 3);
        await CommitOnlyOnPrimaryAsync(lab, 5);
        var onlyOnFirstPrimary = _ledger[^5..];
        await PowerOffAsync(lab, "pg01");
        await ForceAsync(lab, "pg02", site: null);
        await CommitAsync(lab, 7);
        await PowerOffAsync(lab, "pg02");

        // The etcd that replaces a lost one has no entry of that failover.
        await lab.Store.CommitAsync(
            [], [.. (await lab.Store.ListAsync(StoreKeys.History, Token)).Entries.Select(e => new StoreOperation.Delete(e.Key))], Token);
        await lab.StartAgainAsync("agent-pg03");
        await lab.StartAgainAsync("agent-pg04");
        await ForceAsync(lab, "pg03", site: "b");
        await CommitAsync(lab, 2);

        // Until pg01 returns, the search reports it, and lacks the commits that only pg01 has.
        await RejoinAsync(lab, "pg02");
        var partial = await FindAsync(lab);
        Assert.True(partial.ExitCode == 1 && partial.Errors.Contains("pg01 was not examined", StringComparison.Ordinal), partial.Errors);
        Assert.Equal(_ledger.Except(onlyOnFirstPrimary), (await SurvivorsAsync(lab)).Concat(partial.Rows).Order());

        await RejoinAsync(lab, "pg01");
        await VerifyAsync(lab);
        Assert.Equal(!hasBackups, Directory.GetDirectories(Path.Combine(lab.Info.Path, "pg01"), "data.before-*").Length == 1);
        Assert.Subset((await FindAsync(lab, "--node", "pg01")).Rows.ToHashSet(), onlyOnFirstPrimary.ToHashSet());
    }

    [Fact]
    [Trait("Run", "soak")]
    public async Task Two_failovers_in_quick_succession_yield_the_commits_of_both()
    {
        await using var lab = await BackupLab.StartAsync([]);
        await CreateLedgerAsync(lab, hasBackups: true);
        for (var failover = 0; failover < 2; failover++)
        {
            await CommitOnlyOnPrimaryAsync(lab, 5);
            await lab.StartAgainAsync("agent-" + await lab.LosePrimaryAsync());
            await lab.WaitUntilLedAndSoundAsync();
            await CommitAsync(lab, 2);
            await Poll.UntilAsync("a failover is possible", async () => await lab.FailedAsync("Successor") == "", BackupLab.Patience);
        }

        await VerifyAsync(lab);
        var first = (await lab.Cluster.GetHistoryAsync(Token)).Last(report => report.Kind == "takeover");

        // The ledger begins with three commits that every node has. The first failover has lost the next five.
        Assert.Equal(_ledger[3..8], (await FindAsync(lab, "--id", first.Id)).Rows);
    }

    [Fact]
    [Trait("Run", "soak")]
    public async Task A_standby_that_was_ahead_yields_the_commits_of_a_primary_that_stays_lost()
    {
        await using var lab = await BackupLab.StartAsync(new() { ["synchronous.mode"] = "performance" });
        await CreateLedgerAsync(lab, hasBackups: true);
        await PowerOffAsync(lab, "pg02");
        await CommitAsync(lab, 5);
        await WaitForLedgerAsync(lab, "pg03");
        await PowerOffAsync(lab, "pg03", "pg01");
        await lab.StartAgainAsync("agent-pg02");
        await ForceAsync(lab, "pg02", site: null);
        await RejoinAsync(lab, "pg03");

        var found = await FindAsync(lab);

        // Only the three commits of CreateLedgerAsync have survived.
        Assert.Equal(_ledger[3..], found.Rows);
        Assert.True(found.ExitCode == 1 && found.Errors.Contains("pg01 was not examined", StringComparison.Ordinal), found.Errors);
    }

    private static async Task PowerOffAsync(BackupLab lab, params string[] nodes)
    {
        foreach (var node in nodes)
        {
            await lab.KillAsync("agent-" + node);
            await DataDirectoryProcesses.KillAllAsync(lab.DataOf(node), TimeProvider.System, Token);
        }
    }

    /// <summary>The plan is refused until the old lease has expired and the target has started.</summary>
    private static async Task ForceAsync(BackupLab lab, string target, string? site)
    {
        var request = new FailoverRequest { Target = target, Site = site, Force = true, AllowDataLoss = true };
        var refusal = "";
        try
        {
            await Poll.UntilAsync($"{target} is the primary", IsPrimaryAsync, BackupLab.Patience);
        }
        catch (TimeoutException e)
        {
            throw new TimeoutException($"{e.Message} {refusal}", e);
        }

        await Poll.UntilAsync(
            "it accepts writes", async () => await lab.AskAsync(lab.PortOf(target), "SELECT pg_is_in_recovery()") == "False");

        async Task<bool> IsPrimaryAsync()
        {
            try
            {
                if (await lab.PrimaryAsync() == target)
                {
                    return true;
                }

                await (await lab.Cluster.PrepareAsync(request, Token)).RunAsync(null, Token);
            }
            catch (PgClusterException e)
            {
                refusal = e.Message;
                await Task.Delay(TimeSpan.FromSeconds(1), Token);
            }

            return false;
        }
    }

    private static async Task RejoinAsync(BackupLab lab, string node)
    {
        await lab.StartAgainAsync("agent-" + node);
        await Poll.UntilAsync($"{node} has rejoined", async () => await lab.Cluster.GetNodesAsync(Token) is var nodes
            && nodes.Single(one => one.Name == node) is { State: NodeState.Running, Role: NodeRole.Standby } standby
            && nodes.Any(one => one.Role == NodeRole.Primary && one.Timeline == standby.Timeline), BackupLab.Patience);
    }

    /// <summary>
    /// Runs <c>pgcluster lost-writes</c>. Returns the ids of the lost rows of the ledger, the exit code and the standard error.
    /// </summary>
    private static async Task<(List<int> Rows, int ExitCode, string Errors)> FindAsync(BackupLab lab, params string[] options)
    {
        using var command = lab.StartCommandLine(["lost-writes", "--json", .. options]);
        var errors = command.StandardError.ReadToEndAsync(Token);
        var output = await command.StandardOutput.ReadToEndAsync(Token);
        await command.WaitForExitAsync(Token);
        using var json = JsonDocument.Parse(output.StartsWith('[') ? output : "[]");
        var rows = json.RootElement.EnumerateArray().Where(write => write.GetProperty("table").GetString() == "public.ledger")
            .Select(write => JsonSerializer.Deserialize<int>(write.GetProperty("new_values").GetProperty("id").GetString()!));
        return ([.. rows], command.ExitCode, await errors);
    }

    private static async Task<int[]> SurvivorsAsync(BackupLab lab) =>
        JsonSerializer.Deserialize<int[]>((await lab.WriteAsync("SELECT json_agg(id)::text FROM ledger"))!)!;

    private async Task VerifyAsync(BackupLab lab)
    {
        var found = await FindAsync(lab);
        Assert.True(found.ExitCode == 0, found.Errors);
        Assert.Equal(_ledger, (await SurvivorsAsync(lab)).Concat(found.Rows).Order());
    }

    private async Task CreateLedgerAsync(BackupLab lab, bool hasBackups)
    {
        await lab.WriteAsync("CREATE TABLE ledger (id int PRIMARY KEY)");
        if (hasBackups)
        {
            await lab.BackUpAsync();
        }

        await CommitAsync(lab, 3);
        foreach (var node in lab.Names)
        {
            await WaitForLedgerAsync(lab, node);
        }
    }

    private Task WaitForLedgerAsync(BackupLab lab, string node) => Poll.UntilAsync(
        $"{node} has all rows", async () => await lab.AskAsync(lab.PortOf(node), "SELECT count(*) FROM ledger") == $"{_ledger.Count}");

    private async Task CommitAsync(BackupLab lab, int count, string setting = "")
    {
        foreach (var id in Enumerable.Range(_ledger.Count + 1, count))
        {
            await lab.WriteAsync($"{setting}INSERT INTO ledger VALUES ({id})");
            _ledger.Add(id);
        }
    }

    private async Task CommitOnlyOnPrimaryAsync(BackupLab lab, int count)
    {
        foreach (var sender in ProcessTree.ChildrenTitled(lab.Postmaster(await lab.PrimaryAsync()).Pid, "walsender"))
        {
            sender.Signal(UnixSignal.Stop);
        }

        await CommitAsync(lab, count, "SET synchronous_commit = local; ");
    }

    private sealed class SiteLab(bool hasBackups) : BackupLab
    {
        protected override int Nodes => 4;

        protected override string Site => "b";

        protected override bool Backup => hasBackups;

        protected override Dictionary<string, string> Settings =>
            new(base.Settings.Where(option => hasBackups || !option.Key.StartsWith("backup.", StringComparison.Ordinal)));
    }
}
