using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Removes the cluster's value of PostgreSQL settings, so that each node uses its postgresql.conf or the default.</summary>
[Cmdlet(VerbsCommon.Reset, "PgClusterSetting", SupportsShouldProcess = true)]
[OutputType(typeof(OperationReport), typeof(SettingChange))]
public sealed class ResetPgClusterSettingCommand : SettingsCmdlet
{
    /// <summary>The names of the settings.</summary>
    [Parameter(Mandatory = true, Position = 0)]
    [ValidateNotNullOrEmpty]
    public string[] Setting { get; set; } = [];

    /// <summary>The nodes whose own values are removed. By default, the value for all nodes is removed.</summary>
    [Parameter]
    [ValidateNotNullOrEmpty]
    [NameFromObject("node")]
    [ArgumentCompleter(typeof(NodeCompleter))]
    public string[]? Node { get; set; }

    /// <inheritdoc cref="SetPgClusterSettingCommand.NoRestart"/>
    [Parameter]
    public SwitchParameter NoRestart { get; set; }

    /// <inheritdoc/>
    protected override Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken) => ChangeAsync(
        Cluster, new() { Values = Setting.Distinct().ToDictionary(name => name, string? (_) => null), Nodes = Node, NoRestart = NoRestart },
        pipeline, cancellationToken);
}
