using PgCluster.Engine.Node;
using PgCluster.Engine.Operations;

namespace PgCluster.Engine;

/// <summary>What a feature adds to the core. The core reaches it only through <see cref="FeatureList"/>.</summary>
internal abstract class Feature
{
    /// <summary>The keys that every <see cref="ClusterState"/> includes.</summary>
    public virtual IEnumerable<string> Keys => [];

    /// <summary>The checks that a failed check explains; see <see cref="RootCauses"/>.</summary>
    public virtual IEnumerable<(string Name, string[] Consequences)> Causes => [];

    /// <summary>Its checks that apply to this cluster, but are absent unless they find a problem.</summary>
    public virtual IEnumerable<QuietCheck> FindQuietChecks(CheckupFacts facts) => [];

    public virtual IDataReplacement? FindReplacement(ClusterState state) => null;

    /// <summary>Its part of an agent under the native manager; null for none.</summary>
    public virtual NodeDuty? CreateDuty(DutyParts parts) => null;

    /// <summary>Its checks of Test-PgCluster that follow from the common facts.</summary>
    public virtual IEnumerable<PreflightCheck> Check(CheckupFacts facts) => [];

    /// <summary>Its checks of Test-PgCluster that need further requests.</summary>
    public virtual Task<IEnumerable<PreflightCheck>> CheckAsync(ClusterScope cluster, ClusterView view, CancellationToken token) =>
        Task.FromResult<IEnumerable<PreflightCheck>>([]);

    /// <summary>Revises another check whose finding this feature has caused on purpose.</summary>
    public virtual PreflightCheck Excuse(ClusterView view, PreflightCheck check) => check;

    /// <summary>The checks that forbid an operation in the feature's present state, or warn against it.</summary>
    /// <param name="kind">One of <see cref="OperationKinds"/>.</param>
    /// <param name="nodes">The nodes that the operator has named.</param>
    public virtual IEnumerable<PreflightCheck> FindObstacles(ClusterView view, string kind, IReadOnlyList<string> nodes) => [];

    /// <summary>Why a planned failover must not promote this standby, as a predicate; null if it may.</summary>
    public virtual string? ObjectToPromotion(NodeObservation standby, NodeObservation? primary) => null;
}
