using System.Management.Automation;
using PgCluster.Client;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Applies a settings file to the cluster, and returns when its values and pg_hba.conf rules are in force.</summary>
[Cmdlet(VerbsData.Import, "PgClusterSetting", SupportsShouldProcess = true)]
[OutputType(typeof(OperationReport), typeof(SettingChange))]
public sealed class ImportPgClusterSettingCommand : SettingsCmdlet
{
    /// <summary>The settings file.</summary>
    [Parameter(Mandatory = true, Position = 0)]
    [ValidateNotNullOrEmpty]
    public string Path { get; set; } = "";

    /// <summary>Keeps the settings that the file lacks, and skips its lines that belong to one host, such as <c>port</c>.</summary>
    [Parameter]
    public SwitchParameter Merge { get; set; }

    /// <inheritdoc cref="SetPgClusterSettingCommand.NoRestart"/>
    [Parameter]
    public SwitchParameter NoRestart { get; set; }

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var text = SettingsPresentation.ReadFile(await pipeline.AskAsync(cmdlet => cmdlet.GetUnresolvedProviderPathFromPSPath(Path)));
        await ChangeAsync(Client, new() { FileText = text, Merge = Merge, NoRestart = NoRestart }, pipeline, cancellationToken);
    }
}
