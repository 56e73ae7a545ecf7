using PgCluster.Hosts;
using PgCluster.Tests.Unit.Architecture;

namespace PgCluster.Tests.Unit.Hosts;

public sealed class RestartPolicyTests
{
    [Fact]
    public void No_unit_has_a_start_limit() => Assert.All(
        Directory.GetFiles(Path.Combine(SourceTree.Root, "packaging", "systemd"), "*.service").Select(File.ReadAllText)
            .Where(unit => !unit.Contains("StandardInput=socket", StringComparison.Ordinal))
            .Concat([HostTexts.EtcdUnit, HostTexts.PoolerUnit]),
        unit => Assert.Matches(@"(?ms)^\[Unit\]$.*^StartLimitIntervalSec=0$.*^\[Service\]$.*^Restart=always$", unit));
}
