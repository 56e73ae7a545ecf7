using System.Management.Automation;
using PgCluster.Client;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Upgrades a cluster to another major version of PostgreSQL while its poolers are paused.</summary>
[Cmdlet(VerbsData.Update, "PgClusterVersion", DefaultParameterSetName = Upgrade, SupportsShouldProcess = true)]
[OutputType(typeof(OperationReport), typeof(PlanStep))]
public sealed class UpdatePgClusterVersionCommand : MembershipCmdlet
{
    private const string Upgrade = "Upgrade";

    /// <summary>The new major version.</summary>
    [Parameter(Mandatory = true, Position = 0, ParameterSetName = Upgrade)]
    [ValidateRange(10, 99)]
    public int To { get; set; }

    /// <summary>Runs only the checks and the rehearsal. Clients are not affected.</summary>
    [Parameter(ParameterSetName = Upgrade)]
    public SwitchParameter RehearseOnly { get; set; }

    /// <summary>Omits the rehearsal. The pause is then estimated from the number of objects.</summary>
    [Parameter(ParameterSetName = Upgrade)]
    public SwitchParameter SkipRehearsal { get; set; }

    /// <summary>Rehearses on a base backup instead of the schema alone. The primary needs the disk space for it.</summary>
    [Parameter(ParameterSetName = Upgrade)]
    public SwitchParameter WithData { get; set; }

    /// <summary>
    /// Your own checks. The script block receives the upgraded temporary server, with its <c>Host</c> and <c>Port</c>. The cluster is not
    /// upgraded if the script block throws, returns <c>$false</c>, or runs a program that fails last.
    /// </summary>
    [Parameter(ParameterSetName = Upgrade)]
    [ValidateNotNull]
    public ScriptBlock? ScriptBlock { get; set; }

    /// <inheritdoc cref="TestPgBackupCommand.PesterPath"/>
    [Parameter(ParameterSetName = Upgrade)]
    [ValidateNotNullOrEmpty]
    public string? PesterPath { get; set; }

    /// <summary>Returns to the standby that has kept the old version.</summary>
    [Parameter(Mandatory = true, ParameterSetName = nameof(Rollback))]
    public SwitchParameter Rollback { get; set; }

    /// <summary>Accepts the loss of every commit since the upgrade.</summary>
    [Parameter(ParameterSetName = nameof(Rollback))]
    public SwitchParameter AllowDataLoss { get; set; }

    /// <inheritdoc/>
    protected override Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken) =>
        Rollback ? RollBackAsync(pipeline, cancellationToken) : UpgradeAsync(pipeline, cancellationToken);

    private async Task UpgradeAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var request = new MajorUpgradeRequest
        {
            To = To, RehearseOnly = RehearseOnly, SkipRehearsal = SkipRehearsal, WithData = WithData, Why = Reason, Actor = Caller.Name,
        };
        var checks = await UserChecks.CreateAsync(pipeline, Session, ScriptBlock, PesterPath);
        var operation = await Client.PrepareAsync(request, checks, cancellationToken);
        await new OperationPrompt(pipeline, operation, $"Major upgrade of cluster '{operation.Plan.Cluster}'")
        {
            Change = UpgradeText.Change(operation),
            IsSevere = !RehearseOnly,
            WarnsBeforeRefusal = true,
            OnStop = ("upgrade", "the cluster returns to the old version"),
            Result = report =>
            {
                UpgradeText.NextSteps(report, "Complete-PgClusterUpgrade").ToList().ForEach(pipeline.Warning);
                return report;
            },
        }.RunAsync(cancellationToken);
    }

    private async Task RollBackAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var operation = await Client.PrepareUpgradeRollbackAsync(AllowDataLoss, Reason, Caller.Name, cancellationToken);
        await new OperationPrompt(pipeline, operation, $"Rollback of cluster '{operation.Plan.Cluster}'")
        {
            Change = UpgradeText.Rollback(operation.Plan), IsSevere = true,
        }.RunAsync(cancellationToken);
    }
}
