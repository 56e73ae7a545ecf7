namespace PgCluster.Engine.Leadership;

internal static class LeaderLoss
{
    /// <summary>Says how the last leader lost its lease, as a clause for the history and the log.</summary>
    public static string DescribeLoss(this LastLeader lost) =>
        lost.Left is { } why
            ? $"{lost.Node} {(lost.IsRevoked == true ? "lost" : "released")} the leader lease: {why}"
            : $"the leader lease of {lost.Node} expired";
}
