using System.Management.Automation;
using PgCluster.Cmdlets;
using PgCluster.Hosts;

namespace PgCluster.Commands;

/// <summary>Writes a directory with which a colleague, a monitor, an observer or a proxy connects to the cluster.</summary>
[Cmdlet(VerbsData.Export, "PgClusterCredential", SupportsShouldProcess = true, ConfirmImpact = ConfirmImpact.Medium)]
[OutputType(typeof(ClusterCredential), typeof(PlanStep), typeof(OperationReport))]
public sealed class ExportPgClusterCredentialCommand : HostCmdlet
{
    private string _path = "";

    /// <summary>The holder's name, which the history and the logs show. For an observer or a proxy, use its own name.</summary>
    [Parameter(Mandatory = true, Position = 0)]
    public string Name { get; set; } = "";

    /// <summary>What the holder may do. The default is <c>Reader</c>.</summary>
    [Parameter]
    [Choice]
    public CredentialRole Role { get; set; }

    /// <summary>The directory to write. The default is a directory with the holder's name in the current directory.</summary>
    [Parameter]
    [ValidateNotNullOrEmpty]
    public string? Path { get; set; }

    /// <summary>The address at which an observer serves its metrics.</summary>
    [Parameter]
    [ValidateNotNullOrEmpty]
    public string? Address { get; set; }

    /// <inheritdoc cref="UpdatePgClusterCommand.ExcludeNode"/>
    [Parameter]
    [ValidateNotNull]
    [NameFromObject("node")]
    [ArgumentCompleter(typeof(NodeCompleter))]
    public string[] ExcludeNode { get; set; } = [];

    /// <inheritdoc/>
    protected override void PrepareBegin()
    {
        base.PrepareBegin();
        _path = GetUnresolvedProviderPathFromPSPath(Path ?? Name);
    }

    /// <inheritdoc/>
    protected override Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var export = new CredentialExport(RequestFor(ExcludeNode), Name, Role, _path, TimeProvider.System) { Address = Address };
        return RunAsync(pipeline, export, $"Give {Name} the role {Role} in", cancellationToken, result: () => export.Result);
    }
}
