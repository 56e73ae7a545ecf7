using Microsoft.Extensions.Logging;
using PgCluster.Engine.Replication;

namespace PgCluster.Engine.Node;

/// <summary>Log messages of an agent about its node. Ids are stable.</summary>
internal static partial class NodeLog
{
    [LoggerMessage(
        2001, LogLevel.Information,
        "Stopping the primary for a failover to {Target} (operation {Operation}); it restarts automatically if {Target} is not promoted "
            + "within {ExpirySeconds} s")]
    public static partial void Stopping(ILogger logger, string operation, string target, double expirySeconds);

    [LoggerMessage(2002, LogLevel.Information, "Promoted to primary on timeline {Timeline} in {Milliseconds} ms (operation {Operation})")]
    public static partial void Promoted(ILogger logger, string operation, int timeline, double milliseconds);

    [LoggerMessage(2003, LogLevel.Information, "Published {Address} as the primary at etcd revision {Revision}")]
    public static partial void Published(ILogger logger, string address, long revision);

    [LoggerMessage(2004, LogLevel.Warning, "Stopping PostgreSQL to prevent a second primary: {Target} is the leader")]
    public static partial void Fencing(ILogger logger, string target);

    [LoggerMessage(
        2005, LogLevel.Warning, "Operation {Operation} stopped PostgreSQL and did not finish in time; the agent now resolves it")]
    public static partial void Expired(ILogger logger, string operation);

    [LoggerMessage(2006, LogLevel.Information, "Operation {Operation} ended in state {State}; action for this server: {Action}")]
    public static partial void Settled(ILogger logger, string operation, DecisionState state, NodeAction action);

    [LoggerMessage(2007, LogLevel.Information, "Starting PostgreSQL as a {Role}")]
    public static partial void StartingServer(ILogger logger, NodeRole role);

    [LoggerMessage(2008, LogLevel.Error, "This server cannot replicate from {Primary}: {Why}")]
    public static partial void NeedsRepair(ILogger logger, string primary, string why);

    [LoggerMessage(2009, LogLevel.Warning, "The agent could not complete an action ({Reason}): {Message}")]
    public static partial void RoundFailed(ILogger logger, Reason reason, string message);

    [LoggerMessage(2010, LogLevel.Warning, "Stepping down as the primary: {Why}")]
    public static partial void SteppingDown(ILogger logger, string why);

    [LoggerMessage(2011, LogLevel.Information, "Election winner: {Winner} ({Evidence}). Candidates: {Candidates}")]
    public static partial void Election(ILogger logger, string winner, string evidence, string candidates);

    [LoggerMessage(2012, LogLevel.Warning, "Automatic failover from {Lost} to this node completed in {Milliseconds} ms. Cause: {Why}")]
    public static partial void TakenOver(ILogger logger, string lost, string why, double milliseconds);

    [LoggerMessage(2013, LogLevel.Warning, "This node is rejoining as a standby of {Primary} (method {Method}): {Why}")]
    public static partial void Rejoining(ILogger logger, string primary, RejoinMethod method, string why);

    [LoggerMessage(2014, LogLevel.Warning, "Reinitializing this node from a base backup because the rewind failed: {Error}")]
    public static partial void RewindFailed(ILogger logger, string error);

    [LoggerMessage(
        2016, LogLevel.Warning,
        "Dropping the replication slot of {Node}: the node is not streaming, and the slot retains more than {Limit} bytes of WAL")]
    public static partial void SlotGivenUp(ILogger logger, string node, long limit);

    [LoggerMessage(2017, LogLevel.Warning, "Could not update the replication slots: {Error}")]
    public static partial void SlotsFailed(ILogger logger, string error);

    [LoggerMessage(2018, LogLevel.Warning, "No action taken because failover.mode is advice; {Advice}. Cause: {Why}")]
    public static partial void Advice(ILogger logger, string advice, string why);

    [LoggerMessage(2019, LogLevel.Warning, "Could not get failsafe confirmation from all other agents: {Error}")]
    public static partial void PromiseRefused(ILogger logger, string error);

    [LoggerMessage(2020, LogLevel.Error, "The agent does not manage this server: {Why}")]
    public static partial void ForeignServer(ILogger logger, string why);

    [LoggerMessage(2021, LogLevel.Warning, "Waiting for the cluster to be initialized: {Why}")]
    public static partial void Waiting(ILogger logger, string why);

    [LoggerMessage(2023, LogLevel.Information, "Restarting PostgreSQL as a {Role} (operation {Operation})")]
    public static partial void Restarting(ILogger logger, string operation, NodeRole role);

    [LoggerMessage(
        2024, LogLevel.Warning,
        "Fast shutdown made no progress for {Seconds} s; switching to immediate shutdown. PostgreSQL will run crash recovery at "
            + "its next start")]
    public static partial void ShutdownTooSlow(ILogger logger, double seconds);

    [LoggerMessage(2025, LogLevel.Warning, "Pausing the poolers: the leader {Leader} has sent no heartbeat for most of leader.ttl")]
    public static partial void Suspected(ILogger logger, string leader);

    [LoggerMessage(2026, LogLevel.Error, "The agent cannot manage this node: {Why}")]
    public static partial void NotThisNode(ILogger logger, string why);

    [LoggerMessage(2035, LogLevel.Error, "This node cannot become the leader: {Why}")]
    public static partial void CannotLead(ILogger logger, string why);

    [LoggerMessage(
        2036, LogLevel.Warning,
        "Automatic failover is blocked: {Leader} may still be the primary, because its software watchdog was disarmed while "
        + "automatic failover was off. Start the agent on {Leader}, or run Invoke-PgFailover -Force")]
    public static partial void AwaitsLastLeader(ILogger logger, string leader);

    [LoggerMessage(
        2037, LogLevel.Warning,
        "Could not rejoin as a standby of {Primary} (method {Method}). The agent retries in {Seconds} s at the earliest; "
        + "run Repair-PgClusterNode to retry now")]
    public static partial void RejoinFailed(ILogger logger, string primary, RejoinMethod method, double seconds);

    [LoggerMessage(2070, LogLevel.Error, "PostgreSQL was not started: {Why}")]
    public static partial void StartRefused(ILogger logger, string why);

    [LoggerMessage(
        2071, LogLevel.Warning,
        "etcd has reverted to an older state. Until a leader updates its records, an election requires a vote from every node")]
    public static partial void StoreWentBack(ILogger logger);

    [LoggerMessage(2072, LogLevel.Warning, "Fetching WAL up to {Position} from {Source} before the promotion")]
    public static partial void FetchingWal(ILogger logger, WalPosition position, string source);

    [LoggerMessage(
        2073, LogLevel.Warning, "PostgreSQL processes have not exited after SIGKILL. They are probably blocked on disk I/O")]
    public static partial void KillPending(ILogger logger);

    [LoggerMessage(2074, LogLevel.Warning, "Cancelling the {Job}: {Why}")]
    public static partial void CancellingJob(ILogger logger, NodeJob job, string why);

    [LoggerMessage(2015, LogLevel.Error, "Unexpected error in the agent")]
    public static partial void Defect(ILogger logger, Exception exception);

    [LoggerMessage(2038, LogLevel.Information, "Dropped the logical slots that this standby kept from when it was the primary: {Slots}")]
    internal static partial void FormerSlotsDropped(ILogger logger, string slots);

    [LoggerMessage(2039, LogLevel.Information, "Updating postgresql.auto.conf so that logical slots survive a failover: {Settings}")]
    internal static partial void ReplicationSettings(ILogger logger, string settings);

    [LoggerMessage(
        2050, LogLevel.Information,
        "Enabled failover for logical slot {Slot}, so that standbys synchronize it. Its consumer was disconnected once")]
    internal static partial void SlotMarked(ILogger logger, string slot);

    [LoggerMessage(2051, LogLevel.Warning, "Could not enable failover for logical slot {Slot}, so a failover would lose it: {Why}")]
    internal static partial void SlotNotMarked(ILogger logger, string slot, string why);

    [LoggerMessage(2060, LogLevel.Warning, "Ignoring the etcd key /members/{Name}: {Why}. Delete the key, and find out who wrote it")]
    internal static partial void MemberRefused(ILogger logger, string name, string why);

    [LoggerMessage(2090, LogLevel.Warning, "Could not write standby.signal in {Directory}: {Error}. Do not start this server manually")]
    public static partial void NotMarkedDeposed(ILogger logger, string directory, string error);

    [LoggerMessage(2091, LogLevel.Warning, "Untested version: {Warning}; {Remedy}")]
    public static partial void UntestedVersion(ILogger logger, string warning, string remedy);

    [LoggerMessage(2108, LogLevel.Warning, "Starting PostgreSQL read-only until etcd is available again")]
    public static partial void ServingReads(ILogger logger);

    [LoggerMessage(2411, LogLevel.Warning, "The base backup from standby {Source} failed; taking it from {Leader}: {Error}")]
    public static partial void StandbyBackupFailed(ILogger logger, string source, string leader, string error);
}
