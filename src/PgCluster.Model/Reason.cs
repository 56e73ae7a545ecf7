namespace PgCluster;

/// <summary>The reason code of an error. In the cmdlets, each value has one error id, category and recommended action.</summary>
public enum Reason
{
    /// <summary>An unexpected error, probably a defect in PgCluster.</summary>
    Internal = 0,

    /// <summary>A configuration file, variable or flag is invalid.</summary>
    InvalidConfiguration,

    /// <summary>An argument is invalid.</summary>
    InvalidArgument,

    /// <summary>The etcd endpoints do not respond, or refuse the connection.</summary>
    StoreUnavailable,

    /// <summary>etcd has no quorum, so the cluster cannot be changed.</summary>
    NoQuorum,

    /// <summary>A user name, password or certificate was refused.</summary>
    AccessDenied,

    /// <summary>Another operation holds the cluster lock.</summary>
    LockHeld,

    /// <summary>The cluster lock expired during the operation.</summary>
    LockLost,

    /// <summary>The cluster has no node of that name.</summary>
    NodeNotFound,

    /// <summary>A node's agent does not respond.</summary>
    AgentUnreachable,

    /// <summary>A node's PostgreSQL does not respond, or is not in the state that the step needs.</summary>
    PostgresUnavailable,

    /// <summary>The cluster has no pooler of that name.</summary>
    PoolerNotFound,

    /// <summary>A pooler or its controller does not respond.</summary>
    PoolerUnreachable,

    /// <summary>A pooler did not reach the paused state within its timeout.</summary>
    PauseTimeout,

    /// <summary>Open sessions would block a pause, and the blocker policy is Abort.</summary>
    BlockedBySessions,

    /// <summary>The cluster has no primary.</summary>
    NoPrimary,

    /// <summary>More than one node runs as a primary.</summary>
    SplitBrain,

    /// <summary>No node is eligible for promotion.</summary>
    NoEligibleCandidate,

    /// <summary>The specified target is not eligible for promotion.</summary>
    TargetNotEligible,

    /// <summary>A preflight check failed.</summary>
    PreflightFailed,

    /// <summary>The cluster changed after the operation was planned.</summary>
    PlanStale,

    /// <summary>A step did not finish within its timeout.</summary>
    StepTimeout,

    /// <summary>The operation failed, and all of its steps were undone.</summary>
    RolledBack,

    /// <summary>The operation failed and could not be undone completely. An operator must intervene.</summary>
    NeedsOperator,

    /// <summary>The primary is unavailable, so only a forced failover is possible.</summary>
    ForceRequired,

    /// <summary>The target may lack acknowledged commits, and data loss was not allowed.</summary>
    DataLossNotAllowed,

    /// <summary>The old primary still responds, so promoting a standby would create a second primary.</summary>
    OldPrimaryStillRunning,

    /// <summary>The caller canceled the operation before the point of no return.</summary>
    Cancelled,

    /// <summary>The operation is not supported by this operating system, cluster manager, configuration or agent version.</summary>
    NotSupportedHere,

    /// <summary>A required program or package is not installed or not available.</summary>
    MissingProgram,

    /// <summary>The playground could not be created, or is damaged.</summary>
    PlaygroundFailed,

    /// <summary>This machine has no playground of that name.</summary>
    PlaygroundNotFound,

    /// <summary>The database move is not in the state that the request needs.</summary>
    SwitchoverNotReady,

    /// <summary>The database is no longer active, because a database move has cut over to another one.</summary>
    StaleDatabase,

    /// <summary>The participants of a database move canceled it.</summary>
    SwitchoverCalledOff,

    /// <summary>The rows in the target differ from those in the source.</summary>
    VerificationFailed,

    /// <summary>No node meets the requirements of the read.</summary>
    NoSuitableNode,

    /// <summary>The cluster is not initialized yet.</summary>
    NotInitialized,

    /// <summary>A node's server or data directory belongs to another cluster.</summary>
    ForeignServer,

    /// <summary>The cluster needs the node, because it is the leader or a required synchronous standby.</summary>
    NodeNeeded,

    /// <summary>A node did not become ready within the timeout.</summary>
    NodeNotReady,

    /// <summary>Pacemaker could not be queried, or rejected a command.</summary>
    PacemakerUnavailable,

    /// <summary>A node runs the agent of pgsql-cluster-manager, which does not support the request.</summary>
    ForeignAgent,

    /// <summary>etcd has reached its quota and refuses writes.</summary>
    StoreFull,

    /// <summary>The caller's certificate role does not permit the request.</summary>
    NotPermitted,

    /// <summary>The schema of a database changed while it was being moved.</summary>
    SchemaChanged,

    /// <summary>A database refused a row during a database move because of its content.</summary>
    DataRejected,

    /// <summary>A host cannot be reached by ssh.</summary>
    HostUnreachable,

    /// <summary>A setup command failed on a host.</summary>
    HostSetupFailed,
}
