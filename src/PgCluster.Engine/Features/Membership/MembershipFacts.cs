using PgCluster.Engine.Operations;

namespace PgCluster.Engine.Features.Membership;

/// <summary>What a change of the nodes is planned from.</summary>
/// <param name="File">The caller's configuration file.</param>
/// <param name="Members">What stands in the store.</param>
/// <param name="View">The cluster as its nodes are now.</param>
/// <param name="Initialized">True when the cluster is under management.</param>
internal sealed record MembershipFacts(ClusterConfig File, Members Members, ClusterView View, bool Initialized)
{
    /// <summary>The configuration in effect.</summary>
    public ClusterConfig Config { get; } = MemberOverlay.Apply(File, Members);

    public ClusterConfig After(SetNodeRequest request) => With(
        request.Name,
        NodeSettings.Change(Members.Records.GetValueOrDefault(request.Name) ?? new MemberRecord(), MembershipChecks.RecordOf(request)));

    /// <summary>The configuration with one member as it is going to be.</summary>
    public ClusterConfig With(string name, MemberRecord record) => MemberOverlay.ApplyUnchecked(File, new Members(
        new Dictionary<string, MemberRecord>(
            Members.Without(MemberRule.Refused(File, Members).Keys).Records, StringComparer.Ordinal) { [name] = record },
        Members.Revision));
}
