using PgCluster.Adapters.Postgres;
using PgCluster.Adapters.Process;
using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Postgres;

public sealed class ShutdownCheckpointTests
{
    [Fact]
    public async Task A_control_file_of_a_newer_version_does_not_make_a_failover_wait_for_the_postmaster()
    {
        var token = TestContext.Current.CancellationToken;
        await using var lab = new PostgresLab();
        var data = (await lab.CreatePrimaryAsync("pg01")).DataDirectory;
        var file = Path.Combine(data, "global", "pg_control");
        var bytes = await File.ReadAllBytesAsync(file, token);
        BitConverter.GetBytes(9900).CopyTo(bytes, 8);
        await File.WriteAllBytesAsync(file, bytes, token);

        // This process imitates a postmaster that waits for a slow standby.
        var postmaster = ProcessIdentity.Find(Environment.ProcessId)!.Value;
        using var budget = new CancellationTokenSource(Poll.Budget, TimeProvider.System);
        var error = await Record.ExceptionAsync(
            () => ShutdownCheckpoint.WaitAsync(postmaster, data, () => PostgresBinaries.Find(null), TimeProvider.System, budget.Token));

        Assert.Null(error);
    }
}
