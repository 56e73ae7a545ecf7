using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Changes a node's options for failovers, replication and reads without a restart.</summary>
[Cmdlet(VerbsCommon.Set, "PgClusterNode", SupportsShouldProcess = true, ConfirmImpact = ConfirmImpact.Medium)]
[OutputType(typeof(OperationReport), typeof(PlanStep))]
public sealed class SetPgClusterNodeCommand : MembershipCmdlet
{
    /// <inheritdoc cref="RepairPgClusterNodeCommand.Name"/>
    [Parameter(Mandatory = true, Position = 0, ValueFromPipeline = true, ValueFromPipelineByPropertyName = true)]
    [Alias("Node")]
    [ValidateNotNullOrEmpty]
    [SupportsWildcards]
    [NameFromObject("node")]
    [ArgumentCompleter(typeof(NodeCompleter))]
    public string[] Name { get; set; } = [];

    // None of these comes by property name: a node that is piped in has all of them, and would be set to what it was when it was looked at.

    /// <summary>The rack, zone or site of the node. An empty string removes the value.</summary>
    [Parameter]
    [ValidateNotNull]
    public string? FailureDomain { get; set; }

    /// <inheritdoc cref="AddPgClusterNodeCommand.Weight"/>
    [Parameter]
    public int? Weight { get; set; }

    /// <summary><c>$true</c> prevents the node from being promoted, and <c>$false</c> allows it.</summary>
    [Parameter]
    [ArgumentCompleter(typeof(BooleanCompleter))]
    public bool? NoFailover { get; set; }

    /// <summary><c>$true</c> prevents the node from being a synchronous standby, and <c>$false</c> allows it.</summary>
    [Parameter]
    [ArgumentCompleter(typeof(BooleanCompleter))]
    public bool? NoSync { get; set; }

    /// <summary>
    /// The priority as a synchronous standby. A node is used only while too few nodes with a higher priority are available.
    /// </summary>
    [Parameter]
    [ValidateRange(0, int.MaxValue)]
    public int? SyncPriority { get; set; }

    /// <summary>The nodes to stream from instead of the primary, in order of preference. <c>@()</c> ends the cascade.</summary>
    [Parameter]
    [ValidateNotNull]
    [NameFromObject("node")]
    [ArgumentCompleter(typeof(NodeCompleter))]
    public string[]? ReplicateFrom { get; set; }

    /// <summary><c>$true</c> makes the other nodes take their base backups from this standby.</summary>
    [Parameter]
    [ArgumentCompleter(typeof(BooleanCompleter))]
    public bool? CloneFrom { get; set; }

    /// <summary><c>$true</c> excludes the standby from load-balanced reads.</summary>
    [Parameter]
    [ArgumentCompleter(typeof(BooleanCompleter))]
    public bool? NoLoadBalance { get; set; }

    /// <summary>
    /// The labels that replace those of the node, such as <c>'dc=east'</c>. The HTTP health endpoints can filter by them.
    /// </summary>
    [Parameter]
    [ValidateNotNull]
    public string[]? Tag { get; set; }

    /// <inheritdoc/>
    protected override Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken) =>
        EachNodeAsync(Name, name => SetAsync(name, pipeline, cancellationToken), cancellationToken);

    private async Task SetAsync(string name, CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var request = new SetNodeRequest
        {
            Name = name, FailureDomain = FailureDomain, Weight = Weight, NoFailover = NoFailover, NoSync = NoSync,
            SyncPriority = SyncPriority, ReplicateFrom = ReplicateFrom, CloneFrom = CloneFrom, NoLoadBalance = NoLoadBalance, Tags = Tag,
            Why = Reason, Actor = Caller.Name,
        };
        var operation = await Client.PrepareAsync(request, cancellationToken);
        var plan = operation.Plan;
        if (plan.HasNothingToDo)
        {
            pipeline.Warning($"Node '{name}' of cluster '{plan.Cluster}' already has these settings.");
        }

        var what = plan.Steps is [var change, ..] ? change.Description : "";
        await new OperationPrompt(pipeline, operation, $"Set {name} of cluster '{plan.Cluster}': {what}").RunAsync(cancellationToken);
    }
}
