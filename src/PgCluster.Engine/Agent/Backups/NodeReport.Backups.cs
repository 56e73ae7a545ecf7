using PgCluster.Engine.Agent;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Operations;
using PgCluster.Engine.Ports;
using PgCluster.Engine.Rules;

namespace PgCluster.Engine.State;

internal sealed partial record NodeReport
{
    /// <summary>Null when the agent has no backup repository, and from an older agent.</summary>
    public NodeBackupState? Backup { get; init; }
}
