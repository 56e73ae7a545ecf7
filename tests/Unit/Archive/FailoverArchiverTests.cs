using PgCluster.Engine.Cluster;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Features.Archive;
using PgCluster.Engine.Operations;
using PgCluster.Tests.Unit.Support;

namespace PgCluster.Tests.Unit.Archive;

public sealed class FailoverArchiverTests
{
    [Theory]
    [InlineData(false, null, CheckStatus.Passed, "0 WAL segments are waiting")]
    [InlineData(true, null, CheckStatus.Warning, "pg02 will archive them")]
    [InlineData(false, "not writable", CheckStatus.Warning, "pg02, which cannot archive: not writable")]
    [InlineData(true, "not writable", CheckStatus.Warning, "pg02, which cannot archive: not writable")]
    public void A_failover_warns_of_a_target_that_cannot_archive(bool isFailing, string? problem, CheckStatus status, string evidence)
    {
        var archive = new ArchiveState(Always: false, SegmentBytes: 16 << 20, Position: new Lsn(32 << 20));
        var view = SampleView.Sound()
            .Server("pg01", server => server with { Archive = archive, ArchiverFailing = isFailing })
            .Server("pg02", server => server with { Archive = archive with { OldestWal = Lsn.Zero } });
        var standby = view.Nodes[1];
        var report = new NodeReport(standby.Name, standby.Postgres!, "0.5.0", DateTimeOffset.UnixEpoch)
        {
            Backup = new() { Problem = problem },
        };

        var check = ArchiveChecks.BeforeFailover(view.Primary!, standby with { Report = report }, new FailoverConfig());

        Assert.Equal(status, check.Status);
        Assert.Contains(evidence, check.Evidence, StringComparison.Ordinal);
    }
}
