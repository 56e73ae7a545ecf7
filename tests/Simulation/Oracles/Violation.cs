namespace PgCluster.Tests.Simulation.Oracles;

/// <summary>The beginnings of the failure messages that planted bugs refer to.</summary>
internal static class Violation
{
    public const string TwoWriters = "two writers";
    public const string UnfencedPrimary = "unfenced primary";
    public const string LostCommit = "lost commit";
    public const string ExcessiveLoss = "excessive loss";
    public const string UncoveredCommit = "uncovered commit";
    public const string UnprotectedCommit = "unprotected commit";
    public const string NeedlessStop = "needless stop";
    public const string SharedAddress = "shared address";
    public const string Downtime = "downtime";
    public const string NoProgress = "no progress";
    public const string NoRecovery = "no recovery";
}
