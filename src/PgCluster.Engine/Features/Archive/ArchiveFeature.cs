using PgCluster.Engine.Node;
using PgCluster.Engine.Operations;

namespace PgCluster.Engine.Features.Archive;

/// <summary>Keeps the WAL archive complete across failovers.</summary>
internal sealed class ArchiveFeature : Feature
{
    public override IEnumerable<QuietCheck> FindQuietChecks(CheckupFacts facts) => QuietCheck.Named("ArchiveGap");

    public override NodeDuty CreateDuty(DutyParts parts) => new Duty(() => new(parts.Node, parts.Etcd, parts.Local));

    public override IEnumerable<PreflightCheck> Check(CheckupFacts facts) => ArchiveChecks.Run(facts.View, facts.Config.Failover);

    private sealed class Duty(Func<ArchiveLoop> createLoop) : NodeDuty
    {
        public override IEnumerable<(string Name, Func<CancellationToken, Task> RunAsync)> Loops =>
            [("WAL archive", stop => createLoop().RunAsync(stop))];
    }
}
