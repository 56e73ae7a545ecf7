using PgCluster.Engine.Node;
using PgCluster.Engine.Operations;

namespace PgCluster.Engine.Features.Backups;

/// <summary>This feature's view of the core's types.</summary>
internal static class BackupExtensions
{
    extension(ClusterState state)
    {
        public RestoreRecord? Restore => state.Replacements.OfType<RestoreRecord>().FirstOrDefault();
    }

    extension(NodeSituation situation)
    {
        public RestoreRecord? Restore => situation.Replacements.OfType<RestoreRecord>().FirstOrDefault();
    }

    extension(NodeObservation node)
    {
        public NodeBackupState? Backup => node.Report?.Backup;
    }

    extension(AgentLoop agent)
    {
        public IBackupAgent Backups => agent.Duties.OfType<BackupDuty>().Single().Commands;

        public BackupStatus? BackupStatus => agent.Duties.OfType<BackupDuty>().SingleOrDefault()?.Work.BackupStatus;
    }

    extension(NodeContext node)
    {
        public BackupPorts Backups => node.Server.Backups
            ?? throw new PgClusterException(Reason.InvalidConfiguration, $"the agent of {node.Self.Name} has no backup repository")
            {
                Target = node.Self.Name, Remedy = "set backup.repository in the configuration of every node, and reload the agents",
            };

        public BackupWork BackupWork => node.Duty<BackupDuty>().Work;

        public NodeBackupState BackupState => node.BackupWork.BackupState;

        public RestoreRecord? Restore => node.State?.Restore;

        public bool OnlyReadsRepository => StanzaRule.IsOnlyRead(node.Config, node.Restore) || node.BackupState.OtherOwner is not null;
    }
}
