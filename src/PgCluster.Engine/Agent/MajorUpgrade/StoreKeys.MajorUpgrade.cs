using PgCluster.Engine.Agent;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Operations;
using PgCluster.Engine.Ports;
using PgCluster.Engine.Rules;

namespace PgCluster.Engine.State;

internal sealed partial record StoreKeys
{
    /// <summary>The current or last major upgrade.</summary>
    public const string Upgrade = "/major-upgrade";
}
