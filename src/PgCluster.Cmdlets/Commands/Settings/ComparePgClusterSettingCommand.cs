using System.Management.Automation;
using PgCluster.Client;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Returns the differences between the cluster's settings, its nodes and a settings file.</summary>
[Cmdlet(VerbsData.Compare, "PgClusterSetting")]
[OutputType(typeof(SettingDifference))]
public sealed class ComparePgClusterSettingCommand : ClusterCmdlet
{
    private string? _file;

    /// <summary>The settings file. Without it, only the nodes are compared with the cluster's settings.</summary>
    [Parameter(Position = 0)]
    [ValidateNotNullOrEmpty]
    public string? Path { get; set; }

    /// <inheritdoc/>
    protected override void PrepareBegin()
    {
        base.PrepareBegin();
        _file = Path is null ? null : GetUnresolvedProviderPathFromPSPath(Path);
    }

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var text = _file is null ? null : SettingsPresentation.ReadFile(_file);
        foreach (var difference in await Client.Settings.CompareAsync(text, cancellationToken))
        {
            await pipeline.WriteAsync(difference);
        }
    }
}
