using PgCluster.Engine.Configuration;
using PgCluster.Engine.Operations;
using PgCluster.Engine.Ports;
using PgCluster.Engine.Rules;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Agent;

internal sealed partial record NodeMemory
{
    /// <summary>The last recovery, whose result a client may not have read yet.</summary>
    public RecoveryState? Recovery { get; init; }

    public SideServerRecord? SideServer { get; init; }
}
