using System.Management.Automation;

namespace PgCluster.Cmdlets;

/// <summary>The one table of errors: id, category and recommended action of each <see cref="Reason"/>.</summary>
public static class ErrorTable
{
    /// <summary>No cluster was specified, and no session is open.</summary>
    public static ErrorEntry NotConnected { get; } = new(
        "NotConnected", ErrorCategory.ConnectionError,
        "Run Connect-PgCluster first, use -ConfigFile or -Connection, or set the environment variable PGCLUSTER_CONFIG_FILE.");

    /// <summary>The session was closed by Disconnect-PgCluster.</summary>
    public static ErrorEntry SessionClosed { get; } = new(
        "SessionClosed", ErrorCategory.ConnectionError, "Run Connect-PgCluster again and use the session it returns.");

    /// <summary>The output file already exists.</summary>
    public static ErrorEntry FileExists { get; } = new(
        "FileExists", ErrorCategory.ResourceExists, "Choose another -Path, or use -Force to overwrite the file.");

    /// <summary>A file could not be written.</summary>
    public static ErrorEntry FileNotWritten { get; } = new(
        "FileNotWritten", ErrorCategory.WriteError, "Check that the directory exists and that you have write permission.");

    /// <summary>The history has no operation with this id.</summary>
    public static ErrorEntry OperationNotFound { get; } = new(
        "OperationNotFound", ErrorCategory.ObjectNotFound, "Run Get-PgClusterHistory to list the operation ids.");

    /// <summary>The cmdlet needs a confirmation, but the session is not interactive.</summary>
    public static ErrorEntry NobodyToAsk { get; } = new(
        "NobodyToAsk", ErrorCategory.InvalidOperation, "Review the change with -WhatIf, then run the command with -Confirm:$false.");

    /// <summary>The entry of a reason.</summary>
    /// <exception cref="ArgumentOutOfRangeException">The reason has none: a defect.</exception>
    public static ErrorEntry Of(Reason reason) => reason switch
    {
        Reason.Internal => new(
            "Internal", ErrorCategory.InvalidResult,
            "This is a bug in PgCluster. Report it with the output of Get-Error and the agents' logs."),
        Reason.InvalidConfiguration => new(
            "InvalidConfiguration", ErrorCategory.InvalidData,
            "Correct the option that the message names. New-PgClusterConfig prints every option with its default."),
        Reason.InvalidArgument => new(
            "InvalidArgument", ErrorCategory.InvalidArgument,
            "Correct the argument. Get-Help <cmdlet> -Parameter * lists the accepted values."),
        Reason.StoreUnavailable => new(
            "StoreUnavailable", ErrorCategory.ConnectionError,
            "Check that etcd is running, and that the endpoints and TLS files in the [etcd] section are correct."),
        Reason.NotPermitted => new(
            "NotPermitted", ErrorCategory.PermissionDenied,
            "Use a certificate whose name is listed in tls.operators (for -AllowDataLoss, also in tls.data_loss_operators), or add the "
            + "name of your certificate to these options on every host."),
        Reason.StoreFull => new(
            "StoreFull", ErrorCategory.LimitsExceeded,
            "Free space in etcd: run etcdctl compact, then etcdctl defrag on each member, then etcdctl alarm disarm. "
            + "See Get-Help about_PgGuide_troubleshooting for the full commands."),
        Reason.NoQuorum => new(
            "NoQuorum", ErrorCategory.ResourceUnavailable,
            "Start enough etcd members to form a majority. If their hosts are lost for good, run Repair-PgCluster -LostNode."),
        Reason.AccessDenied => new(
            "AccessDenied", ErrorCategory.PermissionDenied,
            "Check the user name, its password file and its privileges. Check that the certificate is signed by the cluster's CA. A change "
            + "needs an operator's credential instead of a reader's."),
        Reason.LockHeld => new(
            "LockHeld", ErrorCategory.ResourceBusy,
            "Another operation or operator holds the cluster lock, a pause or maintenance mode. Get-PgCluster and Get-PgPooler show the "
            + "holder. Wait and try again: an abandoned lock expires automatically."),
        Reason.LockLost => new(
            "LockLost", ErrorCategory.OperationStopped,
            "The cluster lock expired because etcd was unreachable for too long. Check Get-PgClusterNode and Get-PgPooler, then try "
            + "again."),
        Reason.NodeNotFound => new(
            "NodeNotFound", ErrorCategory.ObjectNotFound, "Run Get-PgClusterNode to list the nodes."),
        Reason.AgentUnreachable => new(
            "AgentUnreachable", ErrorCategory.ConnectionError,
            "Check that 'pgcluster supervise' is running on the node, and that its agent address is reachable from this machine."),
        Reason.PostgresUnavailable => new(
            "PostgresUnavailable", ErrorCategory.ResourceUnavailable,
            "Check the node's PostgreSQL log, and its State and Evidence in Get-PgClusterNode."),
        Reason.PacemakerUnavailable => new(
            "PacemakerUnavailable", ErrorCategory.ResourceUnavailable,
            "Run crm_mon -1 on the node that the message names, then run Test-PgCluster."),
        Reason.PatroniUnavailable => new(
            "PatroniUnavailable", ErrorCategory.ResourceUnavailable,
            "Check the URL of Patroni's REST API, and run patronictl list on one of its hosts."),
        Reason.PoolerNotFound => new(
            "PoolerNotFound", ErrorCategory.ObjectNotFound, "Run Get-PgPooler to list the poolers."),
        Reason.PoolerUnreachable => new(
            "PoolerUnreachable", ErrorCategory.ConnectionError,
            "Check that PgBouncer and its controller (the node's agent or 'pgcluster proxy') are running."),
        Reason.PauseTimeout => new(
            "PauseTimeout", ErrorCategory.OperationTimeout,
            "Finish or terminate the open transactions that (Test-PgFailover -Detailed).Blockers lists. For a failover, you can also "
            + "use -BlockerPolicy Terminate."),
        Reason.BlockedBySessions => new(
            "BlockedBySessions", ErrorCategory.ResourceBusy,
            "Terminate the sessions that (Test-PgFailover -Detailed).Blockers lists, or choose another -BlockerPolicy."),
        Reason.NoPrimary => new(
            "NoPrimary", ErrorCategory.ObjectNotFound,
            "Check Get-PgClusterNode. If the primary cannot be recovered, run Invoke-PgFailover -Force to promote a standby."),
        Reason.SplitBrain => new(
            "SplitBrain", ErrorCategory.InvalidResult,
            "Stop PostgreSQL immediately on the node that should not be the primary. Then compare the timelines in Get-PgClusterNode."),
        Reason.NoEligibleCandidate => new(
            "NoEligibleCandidate", ErrorCategory.ResourceUnavailable,
            "Run (Test-PgFailover -Detailed).Candidates to see why each node cannot be promoted."),
        Reason.TargetNotEligible => new(
            "TargetNotEligible", ErrorCategory.InvalidArgument,
            "Choose another -Target, or omit it. (Test-PgFailover -Detailed).Candidates shows which nodes can be promoted."),
        Reason.PreflightFailed => new(
            "PreflightFailed", ErrorCategory.InvalidOperation,
            "Nothing was changed. Fix the problem that the message describes, then run <cmdlet> again."),
        Reason.PlanStale => new(
            "PlanStale", ErrorCategory.InvalidOperation,
            "The cluster changed after the plan was created. Check Get-PgClusterNode, then run the command again."),
        Reason.StepTimeout => new(
            "StepTimeout", ErrorCategory.OperationTimeout,
            "Check the failed step in the report and the log of that node. If the step only needs more time, raise its timeout in the "
            + "[failover] section or on the command line."),
        Reason.RolledBack => new(
            "RolledBack", ErrorCategory.OperationStopped,
            "The operation was undone, and the cluster is in its previous state. Fix the cause shown in the message or in the failed "
            + "step of the report, then try again."),
        Reason.NeedsOperator => new(
            "NeedsOperator", ErrorCategory.InvalidResult,
            "The operation is incomplete. Check the steps of the report, Get-PgClusterNode and Get-PgPooler before you change anything. "
            + "Paused poolers resume automatically when the pause expires."),
        Reason.ForceRequired => new(
            "ForceRequired", ErrorCategory.InvalidOperation, "If the primary cannot be recovered, use -Force to run a forced failover."),
        Reason.DataLossNotAllowed => new(
            "DataLossNotAllowed", ErrorCategory.InvalidOperation,
            "Start a synchronous standby that is down, or use -AllowDataLoss to accept the loss of acknowledged commits."),
        Reason.OldPrimaryStillRunning => new(
            "OldPrimaryStillRunning", ErrorCategory.InvalidOperation,
            "Stop the old primary, or omit -Force to run a planned failover, which loses no commits."),
        Reason.Cancelled => new(
            "Cancelled", ErrorCategory.OperationStopped, "The operation was cancelled. Run the command again to retry it."),
        Reason.NotSupportedHere => new(
            "NotSupportedHere", ErrorCategory.NotImplemented,
            "The operating system, cluster manager, service manager or agent version does not support this operation. See the message "
            + "for the cause."),
        Reason.MissingProgram => new(
            "MissingProgram", ErrorCategory.NotInstalled, "Install the package that the message names."),
        Reason.PlaygroundFailed => new(
            "PlaygroundFailed", ErrorCategory.ResourceUnavailable,
            "Check the log file that the message names. Run Remove-PgPlayground to clean up."),
        Reason.PlaygroundNotFound => new(
            "PlaygroundNotFound", ErrorCategory.ObjectNotFound, "Run Get-PgPlayground to list the playgrounds."),
        Reason.SwitchoverNotReady => new(
            "SwitchoverNotReady", ErrorCategory.InvalidOperation,
            "Run Get-PgSwitchover to see the state of the database move. New-PgSwitchover prepares a move. Reset-PgSwitchover resets a "
            + "cancelled move and deletes the copied data."),
        Reason.StaleDatabase => new(
            "StaleDatabase", ErrorCategory.InvalidOperation,
            "Connect to the active database. Get-PgSwitchover shows which database is active."),
        Reason.SwitchoverCalledOff => new(
            "SwitchoverCalledOff", ErrorCategory.OperationStopped,
            "Run Get-PgSwitchoverLog to see why the database move was cancelled. Start-PgSwitchover resumes the move and keeps the "
            + "copied data."),
        Reason.VerificationFailed => new(
            "VerificationFailed", ErrorCategory.InvalidResult,
            "No cutover took place. Stop all other writes to the target, then run Reset-PgSwitchover and start the move again."),
        Reason.SchemaChanged => new(
            "SchemaChanged", ErrorCategory.InvalidOperation,
            "No cutover took place. Do not change the schema during a database move. Test-PgSwitchover -Verbose shows how to continue."),
        Reason.QueryFailed => new(
            "QueryFailed", ErrorCategory.InvalidOperation,
            "Correct the statement, or the login: -Credential, or PGUSER with your password file."),
        Reason.DataRejected => new(
            "DataRejected", ErrorCategory.InvalidData,
            "No cutover took place. Correct the rows in the source, then run Start-PgSwitchover to resume the move."),
        Reason.HostUnreachable => new(
            "HostUnreachable", ErrorCategory.ConnectionError,
            "Check that ssh can connect to the host without a prompt, then run the command again."),
        Reason.HostSetupFailed => new(
            "HostSetupFailed", ErrorCategory.InvalidResult,
            "Fix the error on the host, then run the same command again to resume the setup."),
        Reason.NoSuitableNode => new(
            "NoSuitableNode", ErrorCategory.ResourceUnavailable,
            "The message gives the reason for each node. Allow more lag, try again later, or use -ForcePrimary to read from the "
            + "primary."),
        Reason.NodeNeeded => new(
            "NodeNeeded", ErrorCategory.InvalidOperation,
            "Move the primary with Invoke-PgFailover, or restore another standby first. To take the node out of service anyway, use "
            + "Suspend-PgClusterNode -Force."),
        Reason.NodeNotReady => new(
            "NodeNotReady", ErrorCategory.OperationTimeout,
            "The message gives the reason for each node. Check Get-PgClusterNode and Get-PgNodeHealth, or use a longer -Timeout."),
        Reason.NotInitialized => new(
            "NotInitialized", ErrorCategory.InvalidOperation,
            "Run Initialize-PgCluster -Check to test the requirements, then run Initialize-PgCluster to adopt the cluster."),
        Reason.ForeignAgent => new(
            "ForeignAgent", ErrorCategory.NotImplemented,
            "Replace the pgsql-cluster-manager agent on that node: stop 'pgcm supervise' and start 'pgcluster supervise'."),
        Reason.ForeignServer => new(
            "ForeignServer", ErrorCategory.InvalidData,
            "Check the node's host, port and data directory. If the data is no longer needed, move the directory away. The agent then "
            + "takes a new base backup."),
        Reason.BackupFailed => new(
            "BackupFailed", ErrorCategory.ResourceUnavailable,
            "Check the [backup] section of the configuration, and the access to the repository. Test-PgCluster shows each node's problem."),
        Reason.RestoreFailed => new(
            "RestoreFailed", ErrorCategory.InvalidResult, "Run Get-PgBackup, and choose another target or another backup."),
        _ => throw new ArgumentOutOfRangeException(nameof(reason), reason, "the error table has no entry for this reason"),
    };

    /// <summary>An exception as PowerShell's error record.</summary>
    internal static ErrorRecord ToRecord(Exception exception, object? target = null, string? remedy = null) => exception switch
    {
        PgCmdletException own => own.Record,
        PgClusterException known =>
            Record(Of(known.Reason), known, known.Report ?? (object?)known.Target ?? target, remedy ?? known.Remedy),
        OperationCanceledException or TimeoutException => Record(Of(Reason.StepTimeout), exception, target),
        _ => Record(Of(Reason.Internal), exception, target),
    };

    /// <summary>The record, with the name of the cmdlet that writes it in its advice.</summary>
    internal static ErrorRecord For(this ErrorRecord record, PSCmdlet cmdlet)
    {
        record.ErrorDetails?.RecommendedAction = record.ErrorDetails.RecommendedAction.Replace(
            "<cmdlet>", cmdlet.MyInvocation.MyCommand.Name, StringComparison.Ordinal);

        // PowerShell prints the recommended action below the message. A script logs only "$_", which must therefore keep the remedy.
        var isTypedCommand = string.IsNullOrEmpty(cmdlet.MyInvocation.ScriptName);
        if (isTypedCommand && record.ErrorDetails is { } details)
        {
            record.ErrorDetails = WithoutRepeatedRemedy(details);
        }

        return record;
    }

    /// <summary>An error that has no reason: one of the cmdlets themselves.</summary>
    internal static PgCmdletException Own(ErrorEntry entry, string message, object? target = null, Exception? inner = null) =>
        new(Record(entry, new InvalidOperationException(message, inner), target));

    private static ErrorRecord Record(ErrorEntry entry, Exception exception, object? target, string? remedy = null) =>
        new(exception, entry.Id, entry.Category, target)
        {
            ErrorDetails = new ErrorDetails(exception.Message)
            {
                RecommendedAction = string.IsNullOrEmpty(remedy) ? entry.RecommendedAction : VisibleText.Of(remedy)
            },
        };

    private static ErrorDetails WithoutRepeatedRemedy(ErrorDetails details)
    {
        var repeated = $" -- {details.RecommendedAction}";
        var at = details.Message.IndexOf(repeated, StringComparison.Ordinal);
        return at < 0 ? details : new(details.Message.Remove(at, repeated.Length)) { RecommendedAction = details.RecommendedAction };
    }
}
