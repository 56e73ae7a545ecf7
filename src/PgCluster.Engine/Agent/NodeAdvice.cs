using PgCluster.Engine.Rules;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Agent;

/// <summary>
/// In failover.mode advice: decides as an automatic failover would, promotes and stops nobody, and writes that to the history, once for
/// each loss.
/// </summary>
internal sealed class NodeAdvice
{
    private readonly NodeContext _node;
    private string? _advisedAbout;

    public NodeAdvice(NodeContext node) => _node = node;

    /// <summary>Says what would be done about the leader, unless an agent has said it: whichever comes first.</summary>
    public async Task GiveAsync(NodeSituation situation, CancellationToken cancellationToken)
    {
        var lost = situation.LastLeader!;

        // A leader that is not well may still be lost later.
        var about = situation.HoldsLease ? $"{lost.Term} not healthy" : lost.Term;
        if (_advisedAbout == about)
        {
            return;
        }

        var began = _node.History.Now;
        var ballot = await ElectionBallot.ReadAsync(_node.Store, _node.Config, cancellationToken);

        // In this mode no leader is guarded, which forbids an election: the question is who would win if there were one.
        var verdict = await ballot.AsGuarded().VoteAsync(
            _node.Config,
            (node, token) => node.Name == _node.Self.Name
                ? Task.FromResult(_node.Describe(situation.Server))
                : _node.Peers.Node(node.Name).GetStatusAsync(token),
            lost.Node, _node.IsHealthy, _node.Time, cancellationToken);
        var why = situation.HoldsLease ? $"{lost.Node} should not remain the leader: {situation.Unfit}" : lost.DescribeLoss();
        var advice = verdict.Winner is { } winner
            ? $"an automatic failover would promote {winner} to replace {lost.Node}: {verdict.Evidence}"
            : $"an automatic failover could not replace {lost.Node}: {verdict.Evidence}";
        if (await OperationHistory.AddOnceAsync(
            _node.Store, _node.History.Describe("advice", $"{why}; {advice}", lost.Node, verdict, began), about, cancellationToken))
        {
            NodeLog.Advice(_node.Logger, advice, why);
        }

        // Not before it stands there: a store that did not answer is asked again.
        _advisedAbout = about;
    }
}
