using PgCluster.Engine.Rules;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Agent;

/// <summary>Compares the repository with the local server's timeline and archive position.</summary>
internal static class RepositoryReader
{
    public static async Task<BackupSurvey> SurveyAsync(NodeContext node, CancellationToken cancellationToken)
    {
        var (repository, server) = (node.Backups.Repository, node.Status);
        var catalog = await repository.ReadAsync(cancellationToken);

        // After a failover during the read, the archive has a history file that the earlier probe does not know.
        var isCurrent = server is { State: NodeState.Running } && server.SystemIdentifier == catalog.SystemIdentifier
            && node.Status?.Timeline == server.Timeline && node.Restore?.Replaces(server) != true;
        var survey = isCurrent
            ? RestorableRanges.Survey(catalog, repository.ReadLocalHistory(server!.Timeline), server.Archive?.Position)
            : RestorableRanges.Survey(catalog, null, null);
        return survey with { IsLive = isCurrent && server!.Role == NodeRole.Primary };
    }
}
