using PgCluster.Engine.Agent;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Operations;
using PgCluster.Engine.Rules;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Ports;

internal partial interface IPostgresServer
{
    /// <summary>Null without a backup repository.</summary>
    BackupPorts? Backups { get; }
}
