using System.Management.Automation;
using PgCluster.Client.Hosts;
using PgCluster.Cmdlets;
using PgCluster.Engine.Configuration;

namespace PgCluster.Commands;

/// <summary><c>Add-PgClusterNode</c>: makes a host a standby of the cluster. Its agent makes the copy by itself.</summary>
[Cmdlet(
    VerbsCommon.Add, "PgClusterNode", DefaultParameterSetName = Prepared, SupportsShouldProcess = true,
    ConfirmImpact = ConfirmImpact.Medium)]
[OutputType(typeof(OperationReport), typeof(PlanStep))]
public sealed class AddPgClusterNodeCommand : MembershipCmdlet
{
    private const string Prepared = "Prepared";
    private const string Installing = "Install";

    private string? _package;

    /// <summary>The node's name.</summary>
    [Parameter(Mandatory = true, Position = 0)]
    [ValidateNotNullOrEmpty]
    public string Name { get; set; } = "";

    /// <summary>Host of its PostgreSQL, as the other nodes and the poolers reach it. With -Install: host or user@host for ssh.</summary>
    [Parameter(Mandatory = true, Position = 1, ParameterSetName = Prepared)]
    [Parameter(Position = 1, ParameterSetName = Installing)]
    [ValidateNotNullOrEmpty]
    [Alias("Host")]
    public string HostName { get; set; } = "";

    /// <summary>TCP port of its PostgreSQL.</summary>
    [Parameter(ParameterSetName = Prepared)]
    public int Port { get; set; } = 5432;

    /// <summary>PostgreSQL's data directory on the node: missing or empty, or of this very cluster.</summary>
    [Parameter(Mandatory = true, ParameterSetName = Prepared)]
    [Parameter(ParameterSetName = Installing)]
    [ValidateNotNullOrEmpty]
    public string DataDirectory { get; set; } = "";

    /// <summary>Where its agent serves the agent API: host:port; else port 8432 of its host.</summary>
    [Parameter(ParameterSetName = Prepared)]
    [ValidateNotNullOrEmpty]
    public string? Agent { get; set; }

    /// <summary>Where its agent serves health and metrics: host:port; else port 8433 of its host.</summary>
    [Parameter(ParameterSetName = Prepared)]
    [ValidateNotNullOrEmpty]
    public string? Http { get; set; }

    /// <summary>
    /// File that takes the server's output. The default is in /var/log/postgresql on Debian, else beside the data directory.
    /// </summary>
    [Parameter(ParameterSetName = Prepared)]
    [ValidateNotNull]
    public string LogFile { get; set; } = "";

    /// <summary>Rack, zone or site.</summary>
    [Parameter]
    [ValidateNotNull]
    public string FailureDomain { get; set; } = "";

    /// <summary>Preference among equals; higher is taken first.</summary>
    [Parameter]
    public int Weight { get; set; }

    /// <summary>The node must never be promoted.</summary>
    [Parameter]
    public SwitchParameter NoFailover { get; set; }

    /// <summary>Return as soon as the other agents know the node, before it streams.</summary>
    [Parameter]
    public SwitchParameter NoWait { get; set; }

    /// <summary>Seconds the node may take until it streams.</summary>
    [Parameter]
    [ValidateRange(1, 604800)]
    [Duration(InSeconds = true)]
    public double TimeoutSec { get; set; } = 3600;

    /// <summary>Install and configure the host over ssh first.</summary>
    [Parameter(Mandatory = true, ParameterSetName = Installing)]
    public SwitchParameter Install { get; set; }

    /// <summary>The Debian package of PgCluster to install. The default is the module's.</summary>
    [Parameter(ParameterSetName = Installing)]
    [ValidateNotNullOrEmpty]
    public string? Package { get; set; }

    /// <inheritdoc/>
    protected override void PrepareBegin()
    {
        base.PrepareBegin();
        _package = Package is null ? null : GetUnresolvedProviderPathFromPSPath(Package);
    }

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var request = new AddNodeRequest
        {
            Name = Name,
            Host = HostName.Length > 0 ? HostName : Name,
            Port = Port,
            DataDirectory = DataDirectory,
            Agent = Agent ?? Address(NodeConfig.UsualAgentPort),
            Http = Http ?? Address(NodeConfig.UsualHttpPort),
            LogFile = LogFile,
            FailureDomain = FailureDomain,
            Weight = Weight,
            NoFailover = NoFailover,
            Wait = !NoWait,
            Timeout = TimeSpan.FromSeconds(TimeoutSec),
            Why = Reason,
            Actor = Caller.Name,
        };
        var operation = Install
            ? await PlanInstallationAsync(request, cancellationToken)
            : await Cluster.PrepareAsync(request, cancellationToken);
        await new OperationPrompt(pipeline, operation, $"Add {Name} to cluster '{Cluster.Name}'") { IsResumable = Install }
            .RunAsync(cancellationToken);
    }

    private async Task<IOperation> PlanInstallationAsync(AddNodeRequest request, CancellationToken cancellationToken)
    {
        var installation = new NodeInstallation(Cluster, request, HostPackages.Choose(_package), TimeProvider.System);
        await installation.PlanAsync(cancellationToken);
        return installation;
    }

    private string Address(int port) => HostName.Contains(':', StringComparison.Ordinal) ? $"[{HostName}]:{port}" : $"{HostName}:{port}";
}
