using PgCluster.Engine.Features.Backups;

namespace PgCluster.Engine.Node;

internal sealed partial record NodeMemory
{
    /// <summary>The last recovery, whose result a client may not have read yet.</summary>
    public RecoveryState? Recovery { get; init; }

    public SideServerRecord? SideServer { get; init; }
}
