using PgCluster.Adapters.Process;
using PgCluster.Tests.Integration.Failover;

namespace PgCluster.Tests.Integration.Fencing;

[Trait("Run", "all")]
public sealed class SlowStandbyTests
{
    private static CancellationToken Token => ClusterLab.Token;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_standby_that_can_serve_soonest_is_promoted(bool slowOneHasMoreWal)
    {
        await using var lab = await PrivateLab.StartAsync();
        await lab.UntilReplayedAsync();
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(Token);
        var startup = lab.ServerProcess("pg02", "startup")!.Value;
        var throttle = Task.Factory.StartNew(
            () => Throttle(startup, stop.Token), Token, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        await lab.InsertAsync("pg01", "backlog", 240_000);
        await Task.Delay(TimeSpan.FromSeconds(3), Token);
        var sender = await lab.SqlAsync("pg01", "SELECT pid FROM pg_stat_replication WHERE application_name = 'pg03'");
        using (NodeFaults.Freeze(slowOneHasMoreWal ? [ProcessIdentity.Find(int.Parse(sender, null))!.Value] : []))
        {
            await lab.InsertAsync("pg01", "backlog", 1);
            await lab.PowerOffAsync("pg01");
        }

        try
        {
            Assert.Equal("pg03", await lab.UntilReplacedAsync("pg01"));
            Assert.Equal("240001", await lab.SqlAsync("pg03", "SELECT count(*) FROM backlog"));
        }
        finally
        {
            await stop.CancelAsync();
            await throttle;
        }
    }

    /// <summary>Imitates a degraded disk.</summary>
    private static void Throttle(ProcessIdentity process, CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            using (NodeFaults.Freeze(process))
            {
                stop.WaitHandle.WaitOne(600);
            }

            Thread.Sleep(1);
        }
    }
}
