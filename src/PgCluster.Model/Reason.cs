namespace PgCluster;

/// <summary>The reason code of an error. In the cmdlets, each value has one error id, category and recommended action.</summary>
public enum Reason
{
    /// <summary>An unexpected error occurred in PgCluster.</summary>
    Internal = 0,

    /// <summary>The configuration file, an environment variable or a flag is not valid.</summary>
    InvalidConfiguration,

    /// <summary>An argument is not valid.</summary>
    InvalidArgument,

    /// <summary>No etcd endpoint responded, or etcd refused the request.</summary>
    StoreUnavailable,

    /// <summary>etcd has no quorum, so the cluster cannot be changed.</summary>
    NoQuorum,

    /// <summary>A login or a certificate was rejected, or a required privilege is missing.</summary>
    AccessDenied,

    /// <summary>Another operation or operator holds the cluster lock, a pause or a suspension.</summary>
    LockHeld,

    /// <summary>The lease of the cluster lock expired during the operation.</summary>
    LockLost,

    /// <summary>The cluster has no node with this name.</summary>
    NodeNotFound,

    /// <summary>The agent of a node does not respond.</summary>
    AgentUnreachable,

    /// <summary>A PostgreSQL server does not respond, or is not in the required state.</summary>
    PostgresUnavailable,

    /// <summary>The cluster has no pooler with this name.</summary>
    PoolerNotFound,

    /// <summary>A pooler or its controller does not respond.</summary>
    PoolerUnreachable,

    /// <summary>A pooler did not pause within the timeout.</summary>
    PauseTimeout,

    /// <summary>Open transactions would block the pause, and the blocker policy is Abort.</summary>
    BlockedBySessions,

    /// <summary>The cluster has no primary.</summary>
    NoPrimary,

    /// <summary>More than one node is running as a primary.</summary>
    SplitBrain,

    /// <summary>No standby is eligible for promotion.</summary>
    NoEligibleCandidate,

    /// <summary>The specified target is not eligible for promotion.</summary>
    TargetNotEligible,

    /// <summary>A preflight check failed.</summary>
    PreflightFailed,

    /// <summary>The cluster changed after the operation was planned.</summary>
    PlanStale,

    /// <summary>A step did not finish within its timeout.</summary>
    StepTimeout,

    /// <summary>The operation failed, and all its changes were undone.</summary>
    RolledBack,

    /// <summary>The operation failed, and could be neither undone nor completed.</summary>
    NeedsOperator,

    /// <summary>The primary is down, so only a forced failover is possible.</summary>
    ForceRequired,

    /// <summary>The failover could lose acknowledged commits, and data loss was not allowed.</summary>
    DataLossNotAllowed,

    /// <summary>The old primary still responds, so a promotion would cause a split brain.</summary>
    OldPrimaryStillRunning,

    /// <summary>The operation was cancelled before its point of no return.</summary>
    Cancelled,

    /// <summary>The operating system, cluster manager, service manager or agent version does not support the request.</summary>
    NotSupportedHere,

    /// <summary>A required program is not installed.</summary>
    MissingProgram,

    /// <summary>The playground could not be created, or is not working.</summary>
    PlaygroundFailed,

    /// <summary>This machine has no playground with this name.</summary>
    PlaygroundNotFound,

    /// <summary>The database move is not in the state that the request requires.</summary>
    SwitchoverNotReady,

    /// <summary>The database has been moved, and another database is now active.</summary>
    StaleDatabase,

    /// <summary>An operator or an application instance cancelled the database move.</summary>
    SwitchoverCalledOff,

    /// <summary>The data in the target differs from the data in the source.</summary>
    VerificationFailed,

    /// <summary>No node meets the requirements of the read request.</summary>
    NoSuitableNode,

    /// <summary>The cluster has not been initialized.</summary>
    NotInitialized,

    /// <summary>The server or data directory of a node belongs to another cluster.</summary>
    ForeignServer,

    /// <summary>The node is still needed as the primary or as a synchronous standby.</summary>
    NodeNeeded,

    /// <summary>A node did not become ready within the timeout.</summary>
    NodeNotReady,

    /// <summary>Pacemaker could not be queried, or rejected a command.</summary>
    PacemakerUnavailable,

    /// <summary>The node runs the agent of pgsql-cluster-manager, which does not support the request.</summary>
    ForeignAgent,

    /// <summary>etcd has reached its space quota and refuses writes.</summary>
    StoreFull,

    /// <summary>The caller's certificate does not permit the request.</summary>
    NotPermitted,

    /// <summary>The schema of the source changed during the database move.</summary>
    SchemaChanged,

    /// <summary>The target of a database move rejected a row, for example because of a constraint.</summary>
    DataRejected,

    /// <summary>A host cannot be reached over ssh.</summary>
    HostUnreachable,

    /// <summary>A setup command failed on a host.</summary>
    HostSetupFailed,
    /// <summary>The backup repository cannot be used, or a backup failed.</summary>
    BackupFailed,
    /// <summary>A backup could not be restored to the requested target.</summary>
    RestoreFailed,

    /// <summary>Patroni could not be queried, or rejected a request.</summary>
    PatroniUnavailable,

    /// <summary>PostgreSQL rejected the login or a statement of Invoke-PgQuery.</summary>
    QueryFailed,
}
