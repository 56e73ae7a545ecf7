using System.Collections;
using System.Management.Automation;
using System.Text;
using PgCluster.Client;
using PgCluster.Cmdlets;
using PgCluster.Engine.Configuration;

namespace PgCluster.Commands;

/// <summary>Generates a configuration file that lists every option.</summary>
[Cmdlet(VerbsCommon.New, "PgClusterConfig", SupportsShouldProcess = true)]
[OutputType(typeof(string), typeof(FileInfo))]
[Ignores(nameof(Force), Without = nameof(Path))]
public sealed class NewPgClusterConfigCommand : AsyncPgCmdlet
{
    private string? _path;

    /// <inheritdoc cref="NewPgClusterCommand.Name"/>
    [Parameter(Position = 0)]
    [ValidateNotNullOrEmpty]
    public string Name { get; set; } = "main";

    /// <summary>The PostgreSQL nodes, each as <c>name=host:port</c>, <c>name=host</c> or <c>host</c>.</summary>
    [Parameter]
    [ValidateNotNullOrEmpty]
    public string[] Node { get; set; } = ["pg01", "pg02", "pg03"];

    /// <summary>
    /// The poolers, in the same format as <c>-Node</c>. The default is one pooler on each node. A pooler on a node's host belongs to that
    /// node. Any other pooler is treated as running on an application host.
    /// </summary>
    [Parameter]
    [ValidateNotNull]
    [AllowEmptyCollection]
    public string[]? Pooler { get; set; }

    /// <summary>The client URLs of etcd.</summary>
    [Parameter]
    [ValidateNotNullOrEmpty]
    public string[]? EtcdEndpoint { get; set; }

    /// <summary>The port of the agents' gRPC API.</summary>
    [Parameter]
    [ValidateRange(1, 65535)]
    [Number]
    public int AgentPort { get; set; } = NodeConfig.UsualAgentPort;

    /// <summary>The port of the agents' health and metrics endpoints.</summary>
    [Parameter]
    [ValidateRange(1, 65535)]
    [Number]
    public int HttpPort { get; set; } = NodeConfig.UsualHttpPort;

    /// <summary>Additional configuration options, for example <c>@{ 'failover.pause_timeout' = '2s' }</c>.</summary>
    [Parameter]
    [ValidateNotNull]
    [ArgumentCompleter(typeof(OptionCompleter))]
    public Hashtable? Option { get; set; }

    /// <summary>The file to write. By default, the configuration is returned as text.</summary>
    [Parameter]
    [ValidateNotNullOrEmpty]
    public string? Path { get; set; }

    /// <inheritdoc cref="ExportPgClusterReportCommand.Force"/>
    [Parameter]
    public SwitchParameter Force { get; set; }

    /// <inheritdoc/>
    protected override void PrepareBegin() => _path = Path is null ? null : GetUnresolvedProviderPathFromPSPath(Path);

    /// <inheritdoc/>
    protected override async Task ProcessAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var toml = new ConfigurationDraft
        {
            Name = Name,
            Nodes = Node,
            Poolers = Pooler,
            EtcdEndpoints = EtcdEndpoint,
            AgentPort = AgentPort,
            HttpPort = HttpPort,
        }.Compose(OptionTable.Read(Option, Written));
        if (_path is null)
        {
            await pipeline.WriteAsync(toml);
            return;
        }

        if (!(await pipeline.ShouldProcessAsync(
            $"Write the configuration of cluster '{Name}' to {_path}", $"Write to {_path}?", "New-PgClusterConfig")).Yes)
        {
            return;
        }

        try
        {
            // Without -Force, CreateNew refuses an existing file. A separate check would be a race.
            await using var file = new FileStream(_path, Force ? FileMode.Create : FileMode.CreateNew, FileAccess.Write);
            await file.WriteAsync(Encoding.UTF8.GetBytes(toml), cancellationToken);
        }
        catch (IOException e) when (!Force && File.Exists(_path))
        {
            throw ErrorTable.Own(ErrorTable.FileExists, $"{_path} already exists", _path, e);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or NotSupportedException)
        {
            throw ErrorTable.Own(ErrorTable.FileNotWritten, $"could not write {_path}: {e.Message}", _path, e);
        }

        await pipeline.WriteAsync(
            await pipeline.AskAsync(cmdlet => cmdlet.InvokeProvider.Item.Get([_path], force: true, literalPath: true)[0]));
    }
}
