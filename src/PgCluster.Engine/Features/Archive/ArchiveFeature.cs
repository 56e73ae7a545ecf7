using PgCluster.Engine.Leadership;
using PgCluster.Engine.Node;
using PgCluster.Engine.Operations;

namespace PgCluster.Engine.Features.Archive;

/// <summary>Keeps the WAL archive complete across failovers.</summary>
internal sealed class ArchiveFeature : Feature
{
    public override IEnumerable<string> ChecksOfProblems => ["ArchiveGap"];

    public override NodeDuty CreateDuty(NodeContext node, NodeStepDown stepDown, ServerStart start) => new Duty(node);

    public override IEnumerable<PreflightCheck> Check(CheckupFacts facts) => ArchiveChecks.Run(facts.View, facts.Config.Failover);

    private sealed class Duty(NodeContext node) : NodeDuty
    {
        public override IEnumerable<(string Name, Func<CancellationToken, Task> RunAsync)> Loops =>
            [("WAL archive", stop => new ArchiveLoop(node).RunAsync(stop))];
    }
}
