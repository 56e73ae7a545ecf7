using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Writes the cluster's settings and pg_hba.conf rules to a file, without secrets.</summary>
[Cmdlet(VerbsData.Export, "PgClusterSetting", SupportsShouldProcess = true)]
[OutputType(typeof(FileInfo))]
public sealed class ExportPgClusterSettingCommand : ClusterCmdlet
{
    /// <summary>The file to write.</summary>
    [Parameter(Mandatory = true, Position = 0)]
    [ValidateNotNullOrEmpty]
    public string Path { get; set; } = "";

    /// <summary>The number of an earlier revision. The default is the current revision.</summary>
    [Parameter]
    [ValidateRange(1L, long.MaxValue)]
    [Number]
    public long? Revision { get; set; }

    /// <summary>Overwrites an existing file.</summary>
    [Parameter]
    public SwitchParameter Force { get; set; }

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var path = await pipeline.AskAsync(cmdlet => cmdlet.GetUnresolvedProviderPathFromPSPath(Path));
        if (File.Exists(path) && !Force)
        {
            throw ErrorTable.Own(ErrorTable.FileExists, $"{path} already exists; use -Force to overwrite it", path);
        }

        var text = await Client.Settings.ExportAsync(Revision, cancellationToken);
        if (!(await pipeline.ShouldProcessAsync($"Write the settings to {path}.", $"Write the settings to {path}?", "Export settings")).Yes)
        {
            return;
        }

        try
        {
            await File.WriteAllTextAsync(path, text, cancellationToken);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw ErrorTable.Own(ErrorTable.FileNotWritten, $"could not write {path}: {e.Message}", path);
        }

        await pipeline.WriteAsync(
            await pipeline.AskAsync(cmdlet => cmdlet.InvokeProvider.Item.Get([path], force: true, literalPath: true)[0]));
    }
}
