using System.Collections;
using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Changes PostgreSQL settings on all nodes, and returns when the new values are in force.</summary>
[Cmdlet(VerbsCommon.Set, "PgClusterSetting", SupportsShouldProcess = true)]
[OutputType(typeof(OperationReport), typeof(SettingChange))]
public sealed class SetPgClusterSettingCommand : SettingsCmdlet
{
    /// <summary>The new values by name, such as <c>@{ max_connections = 400; work_mem = '64MB' }</c>. Put sizes in quotes.</summary>
    [Parameter(Mandatory = true, Position = 0)]
    [ValidateNotNullOrEmpty]
    public IDictionary Setting { get; set; } = new Hashtable();

    /// <summary>The nodes that get these values. By default, the values apply to all nodes, including future ones.</summary>
    [Parameter]
    [ValidateNotNullOrEmpty]
    [NameFromObject("node")]
    [ArgumentCompleter(typeof(NodeCompleter))]
    public string[]? Node { get; set; }

    /// <summary>Does not restart any node. Settings that require a restart stay pending.</summary>
    [Parameter]
    public SwitchParameter NoRestart { get; set; }

    /// <inheritdoc/>
    protected override Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var entries = Setting.Keys.Cast<object>()
            .Select(key => (Name: $"{key}", Value: Setting[key] is PSObject wrapped ? wrapped.BaseObject : Setting[key])).ToArray();
        if (entries.FirstOrDefault(entry => entry.Value is null).Name is { } empty)
        {
            throw new PgClusterException(PgCluster.Reason.InvalidArgument, $"the value of {empty} is $null")
            {
                Remedy = "use '' for an empty value, or Reset-PgClusterSetting to remove it",
            };
        }

        var request = new SettingsRequest
        {
            Values = OptionTable.Read(Setting).ToDictionary(entry => entry.Key, string? (entry) => entry.Value),
            Numbers = [.. entries.Where(entry => entry.Value is IFormattable).Select(entry => entry.Name)],
            Nodes = Node,
            NoRestart = NoRestart,
        };
        return ChangeAsync(Cluster, request, pipeline, cancellationToken);
    }
}
