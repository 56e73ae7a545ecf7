using System.Collections;
using System.Management.Automation;
using PgCluster.Cmdlets;
using PgCluster.Hosts;

namespace PgCluster.Commands;

/// <summary>Sets up a cluster on Debian or Ubuntu hosts over ssh.</summary>
[Cmdlet(VerbsCommon.New, "PgCluster", DefaultParameterSetName = "New", SupportsShouldProcess = true, ConfirmImpact = ConfirmImpact.Medium)]
[OutputType(typeof(PgClusterSetup), typeof(PlanStep), typeof(OperationReport))]
public sealed class NewPgClusterCommand : AsyncPgCmdlet
{
    private string _folder = "";
    private string? _package;
    private PreparedFile? _file;
    private Dictionary<string, string> _backup = [];

    /// <summary>The name of the cluster.</summary>
    [Parameter(Mandatory = true, Position = 0, ParameterSetName = "New")]
    [Parameter(Mandatory = true, Position = 0, ParameterSetName = "Adopt")]
    [Parameter(Mandatory = true, Position = 0, ParameterSetName = "Undo")]
    public string Name { get; set; } = "";

    /// <summary>
    /// Three or more hosts, or two with <c>-Witness</c>, each as <c>host</c>, <c>user@host</c> or <c>name=user@host</c>. The first three
    /// hosts run etcd, or the first five if there are at least five. With <c>-FromFile</c>, only the hosts that ssh does not reach at their
    /// addresses, as <c>name=user@host</c>.
    /// </summary>
    [Parameter(Mandatory = true, ParameterSetName = "New")]
    [Parameter(Mandatory = true, ParameterSetName = "Adopt")]
    [Parameter(ParameterSetName = "File")]
    [Parameter(ParameterSetName = "Undo")]
    public string[] Node { get; set; } = [];

    /// <summary>A further host that runs only a member of etcd and a health observer.</summary>
    [Parameter(ParameterSetName = "New")]
    [Parameter(ParameterSetName = "Adopt")]
    [ValidateNotNullOrEmpty]
    public string? Witness { get; set; }

    /// <summary>An unused IPv4 or IPv6 address in the nodes' network, through which all clients reach a working pooler.</summary>
    [Parameter(ParameterSetName = "New")]
    [Parameter(ParameterSetName = "Adopt")]
    [ValidateNotNullOrEmpty]
    public string? VirtualAddress { get; set; }

    /// <summary>Enables encrypted backups: to a directory that is mounted on all nodes, or to <c>s3://BUCKET/PREFIX</c>.</summary>
    [Parameter(ParameterSetName = "New")]
    [ValidateNotNullOrEmpty]
    public string? BackupRepository { get; set; }

    /// <summary>A file on this machine with the repository's passphrase. A new repository gets a random one by default.</summary>
    [Parameter(ParameterSetName = "New")]
    [ValidateNotNullOrEmpty]
    public string? PassphraseFile { get; set; }

    /// <summary>Further options of <c>[backup]</c>, such as <c>s3_endpoint</c>. Their files are copied from this machine.</summary>
    [Parameter(ParameterSetName = "New")]
    [AllowNull]
    public IDictionary? BackupOption { get; set; }

    /// <summary>Restores the repository's newest backup and all archived WAL, after the loss of all hosts.</summary>
    [Parameter(ParameterSetName = "New")]
    [Parameter(ParameterSetName = "File")]
    public SwitchParameter FromBackup { get; set; }

    /// <summary>
    /// The networks that applications connect from, for example <c>10.0.0.0/24</c>. An adoption needs them only for servers without a
    /// manager.
    /// </summary>
    [Parameter(Mandatory = true, ParameterSetName = "New")]
    [Parameter(ParameterSetName = "Adopt")]
    public string[] AllowFrom { get; set; } = [];

    /// <summary>The application's database. The default is the name of the cluster.</summary>
    [Parameter(ParameterSetName = "New")]
    [Parameter(ParameterSetName = "Adopt")]
    [ValidateNotNullOrEmpty]
    public string? Database { get; set; }

    /// <summary>
    /// The major version of PostgreSQL, which must be available in the hosts' repositories. The default is the version of their
    /// <c>postgresql</c> package.
    /// </summary>
    [Parameter(ParameterSetName = "New")]
    [Parameter(ParameterSetName = "File")]
    [ValidateRange(14, 99)]
    [Number]
    public int? PostgresVersion { get; set; }

    /// <summary>
    /// Keeps the primary and the standbys that already run on the hosts, and writes the configuration for them. No server is restarted.
    /// The servers may belong to Patroni, to agents that were set up by hand, or to no manager. A single server without a manager becomes
    /// the site <c>origin</c>, from which it can move to new hosts.
    /// </summary>
    [Parameter(Mandatory = true, ParameterSetName = "Adopt")]
    [Parameter(ParameterSetName = "Undo")]
    public SwitchParameter Adopt { get; set; }

    /// <summary>Returns an unfinished adoption to Patroni. That is possible until the step <c>initialize</c>.</summary>
    [Parameter(Mandatory = true, ParameterSetName = "Undo")]
    public SwitchParameter Undo { get; set; }

    /// <summary>
    /// A prepared file in the format of cluster.toml, which declares the hosts, directories, ports, locale and packages. It may omit every
    /// option that this cmdlet would choose. In an adoption from Patroni, its options replace those that are carried over.
    /// </summary>
    [Parameter(Mandatory = true, ParameterSetName = "File")]
    [Parameter(ParameterSetName = "Adopt")]
    [Parameter(ParameterSetName = "Undo")]
    [ValidateNotNullOrEmpty]
    public string? FromFile { get; set; }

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
        _file = FromFile is null ? null : PreparedFile.Read(GetUnresolvedProviderPathFromPSPath(FromFile));
        _folder = GetUnresolvedProviderPathFromPSPath(Path ?? (Name.Length > 0 ? Name : _file?.Name));
        _package = Package is null ? null : GetUnresolvedProviderPathFromPSPath(Package);
        _backup = OptionTable.Read(BackupOption, Written);
        if (PassphraseFile is not null)
        {
            _backup["passphrase_file"] = PassphraseFile;
        }

        foreach (var (name, file) in _backup.Where(o => o.Key.EndsWith("_file", StringComparison.OrdinalIgnoreCase)).ToList())
        {
            _backup[name] = file.Length == 0 ? "" : GetUnresolvedProviderPathFromPSPath(file);
        }
    }

    /// <inheritdoc/>
    protected override async Task ProcessAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var hosts = new HostRequest(_folder, HostPackages.Choose(_package), Reason, Caller.Name);
        if (Undo)
        {
            var undo = new PatroniReturn(hosts, TimeProvider.System);
            await undo.PlanAsync(cancellationToken);
            var prompt = new OperationPrompt(pipeline, undo, $"Return cluster '{Name}' to Patroni") { IsResumable = true };
            await prompt.RunAsync(cancellationToken);
            return;
        }

        var request = new ClusterSetupRequest(Name, Node, AllowFrom, Database ?? Name)
        {
            PostgresVersion = PostgresVersion, Adopt = Adopt, Witness = Witness, BackupRepository = BackupRepository,
            BackupOptions = _backup, FromBackup = FromBackup, VirtualAddress = VirtualAddress, File = _file,
        };
        var setup = await SetupOperation.ChooseAsync(hosts, request, ConfirmAsync, TimeProvider.System, cancellationToken);
        var plan = await setup.PlanAsync(cancellationToken);
        var nodes = setup is ClusterSetup plain ? plain.Request.Nodes : Node;
        var title = $"{(Adopt ? "Adopt" : "Create")} cluster '{plan.Cluster}' on {string.Join(", ", nodes)}";
        await new OperationPrompt(pipeline, setup, title)
        {
            IsResumable = true,
            IsSevere = setup is not ClusterSetup,
            Result = report => report.Outcome == OperationOutcome.Succeeded ? Connect(setup, report, pipeline) : report,
        }.RunAsync(cancellationToken);

        async Task<bool> ConfirmAsync(string change) =>
            (await pipeline.ShouldProcessAsync(change, $"{change}\nContinue?", "New certificates", true)).Yes;
    }

    private PgClusterSetup Connect(SetupOperation setup, OperationReport report, CmdletPipeline pipeline)
    {
        foreach (var check in setup.Warnings)
        {
            pipeline.Warning(check.InOneLine());
        }

        var session = PgClusterSession.Open(setup.ConfigFile);
        Sessions.Add(session);
        ObjectOrigins.Mark(report, session.Origin);
        return new(session, setup.ConnectionString, setup.ConfigFile, setup.PasswordFile, report);
    }
}
