namespace PgCluster.Engine.Managers.Pacemaker;

/// <summary>
/// Queries and controls Pacemaker through the local command-line tools. Errors are <see cref="PgClusterException"/>:
/// <see cref="Reason.PacemakerUnavailable"/> when a tool fails or times out, <see cref="Reason.MissingProgram"/> when it is not installed.
/// </summary>
internal interface IPacemaker
{
    /// <summary>Reads this node's copy of the CIB. The caller must check that it has quorum.</summary>
    Task<Cib> ReadAsync(CancellationToken cancellationToken);

    /// <summary>A node's address, as corosync knows it.</summary>
    /// <param name="nodeId">The numeric node id.</param>
    /// <exception cref="PgClusterException">Also <see cref="Reason.InvalidArgument"/>: the id is invalid; no tool was run.</exception>
    Task<string> GetAddressAsync(string nodeId, CancellationToken cancellationToken);

    /// <summary>
    /// Adds a constraint that moves the promoted instance of <paramref name="group"/> to <paramref name="node"/>. The constraint stays
    /// until <see cref="ClearAsync"/>, but has no effect after <paramref name="lifetime"/>. Does not wait for the move.
    /// </summary>
    Task MoveAsync(string group, string node, TimeSpan lifetime, CancellationToken cancellationToken);

    /// <summary>Removes the constraint of <see cref="MoveAsync"/>, if there is one.</summary>
    Task ClearAsync(string group, CancellationToken cancellationToken);

    /// <summary>
    /// Clears the resource's history and failures on the node. Pacemaker then probes the server, and starts it if it is down, without
    /// counting that as a failure. A running server is not affected.
    /// </summary>
    /// <remarks>
    /// Must not meet the beginning of a start. Pacemaker's controller then exits, and the start counts as failed for good.
    /// </remarks>
    Task RefreshAsync(string resource, string node, CancellationToken cancellationToken);

    /// <summary>Whether Pacemaker's scheduler would start the resource on the node now, or is starting it. Changes nothing.</summary>
    Task<bool> IsStartPlannedAsync(string resource, string node, CancellationToken cancellationToken);

    /// <summary>Pacemaker's simulation of <see cref="MoveAsync"/>, one line for each action. Changes nothing.</summary>
    Task<IReadOnlyList<string>> SimulateMoveAsync(string group, string node, CancellationToken cancellationToken);

    /// <summary>Sets <c>maintenance-mode</c>, in which Pacemaker manages no resources.</summary>
    Task SetMaintenanceAsync(bool on, CancellationToken cancellationToken);

    /// <summary>Sets a node's <c>standby</c> mode, in which it runs no resources.</summary>
    Task SetStandbyAsync(string node, bool on, CancellationToken cancellationToken);

    /// <summary>
    /// Whether the resource agent's lock file exists. It marks a server that was the primary and was not the last to stop.
    /// </summary>
    bool HasLockFile(string temporaryDirectory);

    /// <summary>Prevents the resource agent from starting the server. Succeeds if the file already exists.</summary>
    void CreateLockFile(string temporaryDirectory);

    /// <summary>Succeeds if the file does not exist.</summary>
    void RemoveLockFile(string temporaryDirectory);

    /// <summary>
    /// Yields an item for each resource event. Ends if the installed tools cannot report events; the agent then only polls.
    /// </summary>
    IAsyncEnumerable<string> WatchAsync(CancellationToken cancellationToken);
}
