using System.Management.Automation;
using PgCluster.Client;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Returns the PostgreSQL settings of the nodes, with the source of each value.</summary>
[Cmdlet(VerbsCommon.Get, "PgClusterSetting")]
[OutputType(typeof(ClusterSetting))]
public sealed class GetPgClusterSettingCommand : ClusterCmdlet
{
    /// <summary>The names of the settings. The default is all settings that are configured on at least one node.</summary>
    [Parameter(Position = 0)]
    [ValidateNotNullOrEmpty]
    [SupportsWildcards]
    [Alias("Name")]
    [ArgumentCompleter(typeof(SettingCompleter))]
    public string[]? Setting { get; set; }

    /// <summary>The nodes whose values to return. The default is all nodes.</summary>
    [Parameter(ValueFromPipeline = true)]
    [ValidateNotNullOrEmpty]
    [SupportsWildcards]
    [NameFromObject("node")]
    [ArgumentCompleter(typeof(NodeCompleter))]
    public string[]? Node { get; set; }

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var nodes = await NodesNamedAsync(Node, cancellationToken);
        var (settings, warnings) = await Client.Settings.ListAsync(cancellationToken);
        foreach (var warning in warnings)
        {
            pipeline.Warning(warning);
        }

        var (found, missing) = NamePattern.Select(settings, Setting, setting => setting.Name);
        foreach (var setting in Setting is null ? SettingsPresentation.Configured(found) : found)
        {
            if (setting.Nodes.Intersect(nodes).ToArray() is [_, ..] selected)
            {
                var row = setting with { Nodes = selected };
                await pipeline.WriteAsync(Node is null ? row : Noted(row, nameof(Node), row.Nodes));
            }
        }

        foreach (var name in missing)
        {
            await pipeline.WriteErrorAsync(
                ErrorTable.ToRecord(
                    new PgClusterException(Reason.InvalidArgument, $"PostgreSQL has no setting named {name}") { Target = name }));
        }
    }
}
