using PgCluster.Engine.Agent;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Operations;
using PgCluster.Engine.Ports;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Rules;

internal static partial class JobKinds
{
    /// <summary>Puts a restored copy in the place of the data directory.</summary>
    public const string Restore = "restore";
}
