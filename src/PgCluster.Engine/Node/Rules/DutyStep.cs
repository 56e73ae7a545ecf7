namespace PgCluster.Engine.Node;

/// <summary>The decision of a feature's rule.</summary>
/// <param name="Detail">The cause of a stop or cancellation, or the name of a step that the feature runs itself.</param>
internal sealed record DutyStep(NodeAction Action, string Detail = "")
{
    public static implicit operator DutyStep(NodeAction action) => new(action);
}
