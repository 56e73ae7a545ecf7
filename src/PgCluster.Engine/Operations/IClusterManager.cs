namespace PgCluster.Engine.Operations;

/// <summary>
/// The component that decides which server is the primary: PgCluster's own agents, Pacemaker or Patroni. Methods that take a view are pure.
/// A difference between managers that needs no code of its own is a <see cref="ManagerCapability"/>.
/// </summary>
internal interface IClusterManager
{
    /// <summary>The value of cluster.manager; in messages, the manager's name.</summary>
    ClusterManager Kind { get; }

    /// <summary>The command that shows why no node is promoted.</summary>
    string PromotionDiagnosis { get; }

    /// <summary>Those of the checks of <see cref="Check"/> that are absent unless they find a problem.</summary>
    IEnumerable<QuietCheck> QuietChecks => [];

    bool Has(ManagerCapability capability) => Kind.Has(capability);

    /// <summary>Observes every configured node. An unreachable node is reported as a state, not thrown.</summary>
    Task<IReadOnlyList<NodeObservation>> ObserveNodesAsync(ClusterScope cluster, CancellationToken cancellationToken);

    /// <summary>The node that the manager has chosen as the primary; null when there is none, or it is unknown.</summary>
    string? LeaderOf(ClusterView view);

    /// <summary>Returns the checks, candidates and target of a failover, as a plan without steps.</summary>
    OperationPlan AssessFailover(ClusterView view, FailoverRequest request, FailoverConfig options);

    FailoverOperation CreateFailover(ClusterScope cluster, FailoverRequest request);

    /// <summary>The Test-PgCluster checks that show whether the manager can replace a failed primary.</summary>
    IEnumerable<PreflightCheck> Check(CheckupFacts facts);

    /// <summary>The checks that show whether the manager allows a node to be repaired.</summary>
    IEnumerable<PreflightCheck> CheckRepair(ClusterView view, string node);

    /// <summary>Why the manager does not yet regard a node in its correct role as ready; null when it does.</summary>
    string? WhyNotReady(ClusterView view, NodeObservation node);

    /// <summary>Waits until the maintenance mode that is recorded in etcd is in effect.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.StepTimeout"/>: the suspension stays recorded.</exception>
    Task UntilSuspendedAsync(ClusterScope cluster, ClusterSuspension suspension, CancellationToken cancellationToken);

    /// <summary>Calls <paramref name="end"/>, which deletes the suspension, and returns its result when the manager has resumed.</summary>
    Task<ClusterSuspension?> ResumeAsync(ClusterScope cluster, Func<Task<ClusterSuspension?>> end, CancellationToken cancellationToken);

    /// <summary>The last step of taking a node out of service; null when the manager needs none.</summary>
    ManagerStep? SuspendNodeStep(ClusterScope cluster, string node);
}

/// <summary>
/// A manager without <see cref="ManagerCapability.Agents"/>. It copies the cluster's state into the store of this process.
/// </summary>
internal interface IAgentlessManager : IClusterManager, IAsyncDisposable
{
    /// <summary>Takes the place of a node's agent.</summary>
    ICommonNodeAgent ServerOf(string node);

    /// <summary>Copies the members and the primary once.</summary>
    /// <exception cref="PgClusterException">The manager does not respond.</exception>
    Task RefreshAsync(IClusterStore store, CancellationToken cancellationToken);

    /// <summary>Keeps the members and the primary current until cancelled.</summary>
    /// <param name="warn">Called once each time that the manager stops responding.</param>
    Task TrackAsync(IClusterStore store, Action<string> warn, CancellationToken cancellationToken);

    /// <summary>The promotions that the manager has recorded.</summary>
    Task<IReadOnlyList<OperationReport>> ReadHistoryAsync(CancellationToken cancellationToken);

    /// <summary>Replaces a remedy that refers to the agents with the manager's own.</summary>
    PreflightCheck Advise(PreflightCheck check);
}

/// <summary>A step that a manager adds to an operation.</summary>
/// <param name="RunAsync">Takes the operation's token and the name of the primary, and returns the step's detail.</param>
internal sealed record ManagerStep(
    string Name, string Text, TimeSpan Timeout, Func<OperationToken, string, CancellationToken, Task<string>> RunAsync);
