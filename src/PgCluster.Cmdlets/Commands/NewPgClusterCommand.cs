using System.Management.Automation;
using PgCluster.Client.Hosts;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Sets up a cluster on Debian or Ubuntu hosts over ssh.</summary>
[Cmdlet(VerbsCommon.New, "PgCluster", DefaultParameterSetName = "New", SupportsShouldProcess = true, ConfirmImpact = ConfirmImpact.Medium)]
[OutputType(typeof(PgClusterSetup), typeof(PlanStep), typeof(OperationReport))]
public sealed class NewPgClusterCommand : AsyncPgCmdlet
{
    private RunspaceSessions _sessions = null!;
    private string _folder = "";
    private string? _package;

    /// <summary>The name of the cluster.</summary>
    [Parameter(Mandatory = true, Position = 0)]
    public string Name { get; set; } = "";

    /// <summary>
    /// Three or more hosts, each as <c>host</c>, <c>user@host</c> or <c>name=user@host</c>. The first three hosts run etcd, or the first
    /// five if there are at least five.
    /// </summary>
    [Parameter(Mandatory = true)]
    public string[] Node { get; set; } = [];

    /// <summary>The networks that applications connect from, for example <c>10.0.0.0/24</c>.</summary>
    [Parameter(Mandatory = true)]
    public string[] AllowFrom { get; set; } = [];

    /// <summary>The application's database. The default is the name of the cluster.</summary>
    [Parameter]
    [ValidateNotNullOrEmpty]
    public string? Database { get; set; }

    /// <summary>
    /// The major version of PostgreSQL, which must be available in the hosts' repositories. The default is the version of their
    /// <c>postgresql</c> package.
    /// </summary>
    [Parameter(ParameterSetName = "New")]
    [ValidateRange(14, 99)]
    public int? PostgresVersion { get; set; }

    /// <summary>
    /// Keeps the primary and the standbys that already run on the hosts, and writes the configuration for them. No server is restarted.
    /// </summary>
    [Parameter(Mandatory = true, ParameterSetName = "Adopt")]
    public SwitchParameter Adopt { get; set; }

    /// <summary>
    /// The folder for the configuration, certificates and passwords. The default is a folder with the cluster's name in the current folder.
    /// </summary>
    [Parameter]
    [ValidateNotNullOrEmpty]
    public string? Path { get; set; }

    /// <summary>The Debian package of PgCluster to install. The default is the package that is included in the module.</summary>
    [Parameter]
    [ValidateNotNullOrEmpty]
    public string? Package { get; set; }

    /// <inheritdoc cref="MembershipCmdlet.Reason"/>
    [Parameter]
    [ValidateNotNull]
    public string Reason { get; set; } = "";

    /// <inheritdoc/>
    protected override void PrepareProcess()
    {
        _sessions = RunspaceSessions.Current;
        _folder = GetUnresolvedProviderPathFromPSPath(Path ?? Name);
        _package = Package is null ? null : GetUnresolvedProviderPathFromPSPath(Package);
    }

    /// <inheritdoc/>
    protected override async Task ProcessAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var request = new ClusterSetupRequest(Name, Node, AllowFrom, Database ?? Name, _folder)
        {
            Packages = HostPackages.Choose(_package), PostgresVersion = PostgresVersion, Adopt = Adopt, Why = Reason, Actor = Caller.Name,
        };
        var setup = new ClusterSetup(request, TimeProvider.System);
        await setup.PlanAsync(cancellationToken);
        await new OperationPrompt(pipeline, setup, $"{(Adopt ? "Adopt" : "Create")} cluster '{Name}' on {string.Join(", ", Node)}")
        {
            IsResumable = true,
            Result = report => report.Outcome == OperationOutcome.Succeeded ? Connect(setup, report, pipeline) : report,
        }.RunAsync(cancellationToken);
    }

    private PgClusterSetup Connect(ClusterSetup setup, OperationReport report, CmdletPipeline pipeline)
    {
        foreach (var check in setup.Warnings)
        {
            pipeline.Warning(check.InOneLine());
        }

        var session = PgClusterSession.Open(setup.ConfigFile);
        _sessions.Add(session);
        ObjectOrigins.Mark(report, session.Origin);
        return new(session, setup.ConnectionString, setup.ConfigFile, setup.PasswordFile, report);
    }
}
