using System.Collections;
using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Changes PostgreSQL settings on all nodes, and returns when the new values are in force.</summary>
[Cmdlet(VerbsCommon.Set, "PgClusterSetting", SupportsShouldProcess = true, DefaultParameterSetName = Table)]
[OutputType(typeof(OperationReport), typeof(SettingChange))]
public sealed class SetPgClusterSettingCommand : SettingsCmdlet
{
    private const string Table = "Table";
    private const string One = "One";

    private readonly ClusterBatches<string> _nodes = new();

    /// <summary>The new values by name, such as <c>@{ max_connections = 400; work_mem = '64MB' }</c>. Put sizes in quotes.</summary>
    [Parameter(Mandatory = true, Position = 0, ParameterSetName = Table)]
    [ValidateNotNullOrEmpty]
    public IDictionary Setting { get; set; } = new Hashtable();

    /// <summary>The name of one setting.</summary>
    [Parameter(Mandatory = true, Position = 0, ParameterSetName = One)]
    [ValidateNotNullOrEmpty]
    [ArgumentCompleter(typeof(SettingCompleter))]
    public string? Name { get; set; }

    /// <summary>Its value, such as <c>64MB</c>, <c>200</c>, <c>$true</c> or a <c>TimeSpan</c>.</summary>
    [Parameter(Mandatory = true, Position = 1, ParameterSetName = One)]
    public PSObject? Value { get; set; }

    /// <summary>The nodes that get these values. By default, the values apply to all nodes, including future ones.</summary>
    [Parameter(ValueFromPipeline = true)]
    [ValidateNotNullOrEmpty]
    [NameFromObject("node")]
    [ArgumentCompleter(typeof(NodeCompleter))]
    public string[]? Node { get; set; }

    /// <summary>Does not restart any node. Settings that require a restart stay pending.</summary>
    [Parameter]
    public SwitchParameter NoRestart { get; set; }

    /// <inheritdoc/>
    protected override void PrepareBegin()
    {
        base.PrepareBegin();
        if (Name is not null)
        {
            // PowerShell converts the argument 64MB to a number, and keeps the text that was typed.
            var hasUnit = Value is { BaseObject: int or long or double or decimal } && char.IsLetter(Value.ToString()[^1]);
            Setting = new Hashtable { [Name] = hasUnit ? Value!.ToString() : Value };
        }
    }

    /// <inheritdoc/>
    protected override Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        _nodes.Add(Session, Node ?? []);
        return Node is null ? ChangeAsync(Client, Request(null), pipeline, cancellationToken) : Task.CompletedTask;
    }

    /// <inheritdoc/>
    protected override Task EndAsync(CmdletPipeline pipeline, CancellationToken cancellationToken) =>
        _nodes.RunAsync(pipeline, (cluster, nodes) => ChangeAsync(cluster, Request(nodes), pipeline, cancellationToken));

    private SettingsRequest Request(IReadOnlyList<string>? nodes)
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

        return new()
        {
            Values = OptionTable.Read(Setting).ToDictionary(entry => entry.Key, string? (entry) => entry.Value),
            Numbers = [.. entries.Where(entry => entry.Value is IFormattable).Select(entry => entry.Name)],
            Nodes = nodes,
            NoRestart = NoRestart,
        };
    }
}
