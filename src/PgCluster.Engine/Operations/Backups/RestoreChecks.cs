using System.Globalization;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Rules;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Operations;

/// <summary>The checks before a restore.</summary>
internal static class RestoreChecks
{
    /// <param name="other">An unfinished recovery on the node that this restore cannot continue; null for none.</param>
    public static IEnumerable<PreflightCheck> OfRecovery(
        NodeObservation node, RecoveryOrder order, BackupSurvey survey, RecoveryOrder? other)
    {
        yield return other is not null
            ? new("RestoreNode", CheckStatus.Failed, $"{node.Name} has an unfinished {other.Purpose} with another target",
                "wait for it, or run Complete-PgClusterRestore to cancel it and remove its server", Reason.LockHeld)
            : StanzaRule.VersionMismatch(survey, node.Name, node.Postgres?.ServerVersion) is { } mismatch
                ? new("RestoreNode", CheckStatus.Failed, mismatch, "restore into a cluster with the same major version")
            : new("RestoreNode", CheckStatus.Passed, $"{node.Name} restores the backup next to its data directory");

        foreach (var range in survey.Ranges.Where(
            r => order.Timeline is null && !r.IsCurrent && r.From <= order.Time && order.Time <= r.To))
        {
            yield return new("RestoreTimeline", CheckStatus.Warning,
                string.Create(CultureInfo.InvariantCulture,
                    $"the abandoned timeline {range.Timeline} also covers this time, and may have other data"),
                "specify that timeline to restore its data instead");
        }
    }

    /// <summary>An agent of version 0.2.0 expires backups after each backup that it takes as the leader.</summary>
    public static PreflightCheck OfExpiry(ClusterView view) =>
        view.Nodes.Where(node => node.Backup is { HasReplacedData: null }).Select(node => node.Name).ToList() is { Count: > 0 } old
            ? new("RestoreExpiry", CheckStatus.Warning,
                $"the agents of {string.Join(", ", old)} may be too old to suspend expiry, so the next backup may remove the restored one",
                "upgrade the agents, or raise backup.keep_full first")
            : new("RestoreExpiry", CheckStatus.Passed, "no backup expires from the start of the recovery until Complete-PgClusterRestore");

    /// <summary>A restore discards acknowledged commits. Null when a certificate with these names may accept that.</summary>
    public static PreflightCheck? OfCaller(ClusterConfig config, IReadOnlyList<string>? names) =>
        names is null || CertificateRoles.MayLoseData(config, names) ? null : new(
            "MayLoseData", CheckStatus.Failed, $"the certificate of '{names[0]}' is not allowed to replace the cluster's data",
            "use a cluster host's certificate, or one that is listed in tls.data_loss_operators", Reason.NotPermitted);

    public static IEnumerable<PreflightCheck> OfReplacement(ClusterView view, NodeObservation restorer, BackupSurvey survey)
    {
        yield return CommonChecks.LockFree(view);
        foreach (var node in view.Nodes.Where(n => n.Backup is null))
        {
            yield return node.Answers
                ? new(
                    "RestoreAgents", CheckStatus.Failed, $"the agent of {node.Name} has no backup repository, or is too old for a restore",
                    "give every node the same [backup] section and the same version")
                : node.Name == view.Leader?.Node
                    ? new("RestoreAgents", CheckStatus.Failed, $"the agent of the leader {node.Name} does not respond",
                        "start it, or wait for the failover", Reason.AgentUnreachable)
                : node.Name == view.LastLeader?.Node && view.LastLeader.MayStillRun
                    ? new("RestoreAgents",
                        view.PublishedPrimaryAnswers || view.LastLeaderWitnesses.Count > 0 ? CheckStatus.Failed : CheckStatus.Warning,
                        $"the agent of {node.Name} does not respond, and its watchdog was disarmed, so it may remain a second primary",
                        $"make sure that PostgreSQL on {node.Name} is stopped, or power off its host", Reason.OldPrimaryStillRunning)
                : new("RestoreAgents", CheckStatus.Warning, $"the agent of {node.Name} does not respond, so it cannot stop its server now",
                    "verify that no client uses that server; the node is reinitialized when its agent returns");
        }

        if (restorer.Postgres?.SystemIdentifier is { } own && own != survey.SystemIdentifier)
        {
            yield return new("RestoreIdentity", CheckStatus.Warning,
                $"the backup is of another database system ({survey.SystemIdentifier}), which will replace this one ({own})",
                "verify that the original cluster no longer runs, because both would archive to the same stanza");
        }
    }
}
