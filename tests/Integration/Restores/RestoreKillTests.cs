using PgCluster.Adapters.Postgres;
using PgCluster.Engine.State;
using PgCluster.Tests.Integration.Backups;
using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Restores;

/// <summary>Kills one process as soon as the command line has begun a step of a restore.</summary>
[Trait("Run", "all")]
public sealed class RestoreKillTests(BackupLab lab) : IClassFixture<BackupLab>
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public static MatrixTheoryData<string, string> Cases =>
        new(["client", "agent", "server"], ["recover", "replace", "start", "reinitialize"]);

    [Theory]
    [MemberData(nameof(Cases))]
    public async Task The_cluster_ends_as_the_old_or_the_restored_one(string victim, string step)
    {
        await lab.WriteAsync("DROP TABLE IF EXISTS state; CREATE TABLE state AS SELECT 'restored' AS name");
        await lab.BackUpAsync(BackupType.Incremental);
        var target = await lab.NowAsync();
        await lab.WriteAsync("UPDATE state SET name = 'old'");
        var (primary, earlier) = (await lab.PrimaryAsync(), await lab.Store.GetAsync(StoreKeys.Restore, Token));
        var data = Path.Combine(lab.Info.Path, primary, "data");

        using var client = lab.StartCommandLine("restore", "--to", target, "--yes", "--json");
        var output = client.StandardOutput.ReadToEndAsync(Token);
        string? line;
        while ((line = await client.StandardError.ReadLineAsync(Token)) is not null && line != $"step {step} Run")
        {
        }

        Assert.True(line is not null, line ?? await output);
        if (step == "recover")
        {
            await Poll.UntilAsync("the restore copies files", () => Directory.Exists(data + ".pgcluster-restore/data/base"));
        }

        await KillAsync(victim, primary, data, client);
        await client.StandardError.ReadToEndAsync(Token);
        await client.WaitForExitAsync(Token);

        // A restore can be recorded only under the cluster lock.
        await Poll.UntilAsync("the lock is free", async () => (await lab.Cluster.GetClusterAsync(Token)).LockHolder is null);
        var isRestored = await lab.Store.GetAsync(StoreKeys.Restore, Token) != earlier;
        Assert.True(isRestored || step is "recover" or "replace");
        Assert.True(victim == "client" || (client.ExitCode == 0) == isRestored, await output);
        await lab.UntilAllAsync("SELECT name FROM state", isRestored ? "restored" : "old");
        await lab.WaitUntilLedAndSoundAsync();
        await lab.UntilNoRequestAsync();
        await lab.Cluster.CompleteRestoreAsync(Token);
        await Poll.UntilAsync("no restored copy is left", () => !Directory.Exists(data + ".pgcluster-restore"));
        await lab.UntilAllAsync("SELECT name FROM state", isRestored ? "restored" : "old");
    }

    private async Task KillAsync(string victim, string primary, string data, System.Diagnostics.Process client)
    {
        if (victim == "client")
        {
            client.Kill();
        }
        else if (victim == "agent")
        {
            await lab.KillAsync("agent-" + primary);
            await lab.StartAgainAsync("agent-" + primary);
        }
        else
        {
            DataDirectoryProcesses.FindPostmaster(data + ".pgcluster-restore/data")?.Signal(UnixSignal.Kill);
            await lab.EndPostmasterAsync(primary, UnixSignal.Kill);
        }
    }
}
