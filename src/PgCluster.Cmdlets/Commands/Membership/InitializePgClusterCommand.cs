using System.Management.Automation;
using PgCluster.Client;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Adopts an existing replication cluster without a restart, or creates a new cluster.</summary>
[Cmdlet(
    VerbsData.Initialize, "PgCluster", DefaultParameterSetName = "Adopt", SupportsShouldProcess = true, ConfirmImpact = ConfirmImpact.High)]
[OutputType(typeof(OperationReport), typeof(PlanStep), typeof(PreflightCheck))]
public sealed class InitializePgClusterCommand : MembershipCmdlet
{
    /// <summary>Creates a new cluster, with <c>initdb</c> on one node and base backups on the others.</summary>
    [Parameter(Mandatory = true, ParameterSetName = "New")]
    public SwitchParameter New { get; set; }

    /// <summary>The first primary of the new cluster. The default is the eligible node with the highest weight.</summary>
    [Parameter(ParameterSetName = "New", Position = 0)]
    [ValidateNotNullOrEmpty]
    [NameFromObject("node")]
    [ArgumentCompleter(typeof(NodeCompleter))]
    [Alias("Node")]
    public string Primary { get; set; } = "";

    /// <summary>The locale for <c>initdb</c>. The default sorts by code point, which gives the same order on every host.</summary>
    [Parameter(ParameterSetName = "New")]
    [ValidateNotNullOrEmpty]
    public string Locale { get; set; } = "C.UTF-8";

    /// <summary>The encoding for <c>initdb</c>.</summary>
    [Parameter(ParameterSetName = "New")]
    [ValidateNotNullOrEmpty]
    public string Encoding { get; set; } = "UTF8";

    /// <summary>
    /// With <c>-New</c>, the timeout in seconds for <c>initdb</c>, and again for the standbys to start streaming. With <c>-FromPatroni</c>,
    /// the time that you have to stop Patroni.
    /// </summary>
    [Parameter(ParameterSetName = "New")]
    [Parameter(ParameterSetName = "Patroni")]
    [ValidateRange(1, 604800)]
    [Duration(InSeconds = true)]
    public double TimeoutSec { get; set; } = 600;

    /// <summary>
    /// Adopts servers that have a new system identifier, after a restore or <c>pg_upgrade</c>, in place of those on record in etcd.
    /// </summary>
    [Parameter(Mandatory = true, ParameterSetName = "Replace")]
    public SwitchParameter Replace { get; set; }

    /// <summary>
    /// Takes the cluster over from the Patroni at <c>patroni.urls</c>, with its settings, <c>pg_hba.conf</c>, tags, slots and synchronous
    /// mode. The cmdlet pauses Patroni, and then waits until you have stopped it on every node.
    /// </summary>
    [Parameter(Mandatory = true, ParameterSetName = "Patroni")]
    public SwitchParameter FromPatroni { get; set; }

    /// <summary>Returns every preflight check with its evidence and remedy, and changes nothing.</summary>
    [Parameter]
    public SwitchParameter Check { get; set; }

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var request = new InitializeRequest
        {
            New = New,
            Replace = Replace,
            FromPatroni = FromPatroni,
            Primary = Primary,
            Locale = Locale,
            Encoding = Encoding,
            Timeout = TimeSpan.FromSeconds(TimeoutSec),
            Why = Reason,
            Actor = Caller.Name,
        };
        var operation = await Client.PrepareAsync(request, cancellationToken);
        var plan = operation.Plan;
        if (Check)
        {
            foreach (var check in plan.Checks)
            {
                await pipeline.WriteAsync(check);
            }

            return;
        }

        await new OperationPrompt(pipeline, operation, MembershipText.Initialize(plan, request)).RunAsync(cancellationToken);
    }
}
