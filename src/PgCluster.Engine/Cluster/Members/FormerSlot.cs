namespace PgCluster.Engine.Cluster;

/// <summary>A physical slot that served a member before the cluster was adopted.</summary>
/// <param name="UsedBy">The standby that streamed through it at the adoption; null when none did.</param>
internal sealed record FormerSlot(string Name, string? UsedBy);
