using PgCluster.Adapters.Guard;
using PgCluster.Adapters.Postgres;
using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Leadership;

/// <summary>The software watchdog's file in the runtime directory, and beside the data directory, where earlier versions have it.</summary>
public sealed class SoftwareWatchdogFileTests : IAsyncLifetime
{
    private static readonly TimeSpan Now = TimeSpan.FromMilliseconds(1);
    private static readonly TimeSpan Never = TimeSpan.FromHours(1);

    private GuardLab _lab = null!;

    private string Runtime => Path.Combine(Path.GetDirectoryName(_lab.Data)!, "run");

    public async ValueTask InitializeAsync()
    {
        _lab = await GuardLab.CreateAsync();
        await _lab.StartServerAsync();
    }

    public ValueTask DisposeAsync() => _lab.DisposeAsync();

    [Fact]
    public async Task With_a_runtime_directory_nothing_is_written_beside_the_data_directory()
    {
        (await _lab.OpenAsync(Runtime)).Arm(Now);

        await _lab.UntilDeadAsync();
        Assert.False(File.Exists(SoftwareWatchdogFile.PathOf(_lab.Data)));
        await Poll.UntilAsync("no other program can start it as a primary", () => new DeposedMark(_lab.Data).IsSet);
    }

    [Fact]
    public async Task The_deadline_of_a_dead_watchdog_passes_to_every_later_agent_until_one_disarms_it()
    {
        var original = await _lab.OpenAsync();
        await original.ConfirmAsync(_lab.Postmaster.Pid, TestContext.Current.CancellationToken);
        original.Arm(Never);
        await _lab.ResetAsync();

        var first = await _lab.OpenAsync();
        var second = await _lab.OpenAsync();

        Assert.False(second.IsArmed);
        Assert.NotNull(second.UntilDeadline);
        first.Disarm();
        Assert.Null(second.UntilDeadline);
    }

    [Fact]
    public async Task A_new_deadline_replaces_that_of_a_dead_watchdog()
    {
        var original = await _lab.OpenAsync();
        await original.ConfirmAsync(_lab.Postmaster.Pid, TestContext.Current.CancellationToken);
        original.Arm(Never * 2);
        await _lab.ResetAsync();

        var next = await _lab.OpenAsync();
        next.Arm(Never);

        Assert.True(next.UntilDeadline <= Never);
    }

    [Fact]
    [Trait("Run", "all")]
    public async Task After_an_upgrade_the_running_watchdog_gets_the_new_deadlines()
    {
        // An agent of an earlier version knows no runtime directory. Its successor must share the file that is in use.
        var before = await _lab.OpenAsync();
        before.Arm(Never);

        var after = await _lab.OpenAsync(Runtime);
        Assert.True(after.IsArmed);
        after.Disarm();
        Assert.False(before.IsArmed);

        after.Arm(Now);
        await _lab.UntilDeadAsync();
    }

    [Fact]
    [Trait("Run", "all")]
    public async Task After_a_downgrade_the_leftover_watchdog_kills_nothing()
    {
        // The current version leaves a watchdog behind, and an earlier version arms its own beside the data directory.
        var leftover = await _lab.OpenAsync(Runtime);
        (await _lab.OpenAsync()).Arm(Never);

        leftover.Arm(Now);

        await Poll.UntilAsync("its deadline is dealt with", () => !leftover.IsArmed);
        Assert.Equal("1", await _lab.QueryAsync("SELECT 1"));
    }
}
