namespace PgCluster.Engine.Managers.Pacemaker;

/// <summary>
/// The Pacemaker requests that an agent serves for the holder of the cluster lock. The errors are those of <see cref="INodeAgent"/>,
/// <see cref="Reason.PacemakerUnavailable"/>, and <see cref="Reason.NoQuorum"/> in a partition without quorum.
/// </summary>
internal interface IPacemakerAgent
{
    /// <summary>Pacemaker's simulation of moving the primary to <paramref name="target"/>. Changes nothing.</summary>
    Task<IReadOnlyList<string>> SimulateMoveAsync(string target, CancellationToken cancellationToken);

    /// <summary>Asks Pacemaker to move the primary to <paramref name="target"/>. Does not wait for the move.</summary>
    /// <exception cref="PgClusterException">
    /// <see cref="Reason.NoEligibleCandidate"/>: the target is not currently a synchronous standby; no move was requested.
    /// </exception>
    Task MoveAsync(OperationToken operation, string target, CancellationToken cancellationToken);

    /// <summary>
    /// Waits until the standby <paramref name="node"/> accepts writes and its address is published. For a node other than the agent's own,
    /// Pacemaker must confirm the promotion, and any agent may publish it. The timeline is 0 if that server refuses the agent's login.
    /// </summary>
    Task<Promotion> WaitForPromotionAsync(OperationToken operation, string node, CancellationToken cancellationToken);

    /// <summary>Removes the constraint of <see cref="MoveAsync"/>, if there is one. The lock need not be held.</summary>
    Task ClearMoveAsync(CancellationToken cancellationToken);

    /// <summary>Keeps a node in Pacemaker's standby mode while it is out of service. Does not wait for its resources to stop.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.LockLost"/>: the node is in service; nothing was changed.</exception>
    Task SetStandbyAsync(OperationToken operation, string node, CancellationToken cancellationToken);

    /// <summary>
    /// Has Pacemaker start this node's server as a standby of the primary <paramref name="upstream"/>, and returns the step's detail. An
    /// old primary's lock file is removed only if the upstream is proven to have all of this server's WAL.
    /// </summary>
    /// <exception cref="PgClusterException"><see cref="Reason.NodeNeeded"/>: the server needs a repair; nothing was changed.</exception>
    Task<string> SettleAsync(OperationToken operation, UpstreamAddress upstream, CancellationToken cancellationToken);
}
