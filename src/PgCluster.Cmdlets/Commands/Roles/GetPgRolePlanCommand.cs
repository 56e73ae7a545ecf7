using System.Collections;
using System.Management.Automation;
using PgCluster.Client;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Calculates which nodes should be synchronous candidates, asynchronous standbys or spares.</summary>
[Cmdlet(VerbsCommon.Get, "PgRolePlan", DefaultParameterSetName = MemberSet)]
[OutputType(typeof(RolePlan))]
public sealed class GetPgRolePlanCommand : AsyncPgCmdlet
{
    private const string MemberSet = "Member";
    private const string PathSet = "Path";

    private readonly List<RoleMember> _members = [];
    private readonly List<ClusterOrigin?> _origins = [];
    private string? _path;

    /// <summary>A node from <c>Get-PgClusterNode</c>, or an object or hashtable with the fields of a member.</summary>
    [Parameter(Mandatory = true, ValueFromPipeline = true, ParameterSetName = MemberSet)]
    [ValidateNotNull]
    public PSObject InputObject { get; set; } = null!;

    /// <summary>A JSON file that contains an array of members, or an object with an array named <c>members</c> or <c>nodes</c>.</summary>
    [Parameter(Mandatory = true, Position = 0, ParameterSetName = PathSet)]
    [ValidateNotNullOrEmpty]
    public string Path { get; set; } = null!;

    /// <summary>The number of nodes that should have the role <c>Voter</c>, including the primary.</summary>
    [Parameter]
    [ValidateRange(1, int.MaxValue)]
    [Number]
    public int Voters { get; set; } = new RoleRequest().Voters;

    /// <summary>The number of nodes that should have the role <c>StandBy</c>.</summary>
    [Parameter]
    [ValidateRange(0, int.MaxValue)]
    [Number]
    public int StandBys { get; set; } = new RoleRequest().StandBys;

    /// <summary>
    /// How to handle an offline <c>Voter</c> that has no replacement. <c>Strict</c> keeps it, so commits may block. <c>Relaxed</c> removes
    /// it and adds a warning to the plan.
    /// </summary>
    [Parameter]
    [Choice]
    public RoleMode Mode { get; set; }

    /// <summary>
    /// Plans the drain of this member instead. Another member takes its role, and it becomes a <c>Spare</c>. If it is the primary, the plan
    /// includes a failover.
    /// </summary>
    [Parameter]
    [ValidateNotNullOrEmpty]
    [NameFromObject("node")]
    public string? Handover { get; set; }

    /// <summary>The maximum number of changes in the plan. <c>IsComplete</c> is false if more changes are needed.</summary>
    [Parameter]
    [ValidateRange(1, int.MaxValue)]
    [Number]
    public int MaxSteps { get; set; } = new RoleRequest().MaxSteps;

    /// <inheritdoc/>
    protected override void PrepareBegin() => _path = ParameterSetName == PathSet ? GetUnresolvedProviderPathFromPSPath(Path) : null;

    /// <inheritdoc/>
    protected override void PrepareProcess()
    {
        // On the pipeline thread: properties of an object may be scripts.
        if (_path is null)
        {
            Add(InputObject);
        }
    }

    /// <inheritdoc/>
    protected override async Task EndAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        pipeline.Origin = ClusterChoice.Common(_origins.Append(ObjectOrigins.Of(Handover)).OfType<ClusterOrigin>());
        var members = _path is null ? _members : await OfflineRolePlan.ReadFileAsync(_path, cancellationToken);
        pipeline.Verbose($"Calculating the replication roles of {members.Count} members.");
        await pipeline.WriteAsync(OfflineRolePlan.Plan(
            members, new RoleRequest { Voters = Voters, StandBys = StandBys, Mode = Mode, MaxSteps = MaxSteps }, Handover));
    }

    private void Add(PSObject given)
    {
        _origins.Add(ObjectOrigins.Of(given));
        switch (given.BaseObject)
        {
            case RoleMember member:
                _members.Add(member);
                break;
            case ClusterNode node:
                _members.Add(OfflineRolePlan.Read(node));
                break;
            case IDictionary table:
                _members.Add(OfflineRolePlan.Read(table.Cast<DictionaryEntry>().Select(e => Field(e.Key.ToString()!, e.Value))));
                break;
            case object[] several:
                foreach (var one in several)
                {
                    Add(PSObject.AsPSObject(one));
                }

                break;
            case string text:
                throw new PgClusterException(
                    Reason.InvalidArgument,
                    $"'{(text.Length > 40 ? text[..40] + "..." : text)}' is a string, not a member object; "
                    + "convert JSON with ConvertFrom-Json, or pass a file to -Path");
            default:
                _members.Add(OfflineRolePlan.Read(given.Properties.Select(p => Field(p.Name, p.Value))));
                break;
        }
    }

    private static KeyValuePair<string, object?> Field(string name, object? value) =>
        KeyValuePair.Create(name, value is PSObject wrapped ? wrapped.BaseObject : value);
}
