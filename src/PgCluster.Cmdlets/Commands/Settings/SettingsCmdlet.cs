using System.Management.Automation;
using PgCluster.Client;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>The base of the cmdlets that change the cluster's settings or pg_hba.conf rules.</summary>
public abstract class SettingsCmdlet : ClusterCmdlet
{
    /// <inheritdoc cref="MembershipCmdlet.Reason"/>
    [Parameter]
    [ValidateNotNull]
    public string Reason { get; set; } = "";

    private protected async Task ChangeAsync(
        ClusterConnection cluster, SettingsRequest request, CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var operation = await cluster.PrepareAsync(request with { Why = Reason, Actor = Caller.Name }, cancellationToken);
        var plan = operation.Plan;
        if (plan.HasNothingToDo)
        {
            pipeline.Verbose($"Cluster '{plan.Cluster}' already has these settings.");
        }

        await new OperationPrompt(pipeline, operation, $"Change of settings in {plan.Cluster}")
        {
            Change = SettingsPresentation.Describe(plan, operation.Details),
            IsSevere = SettingsPresentation.NeedsConfirmation(plan),
            IsDisruptive = plan.Targets.Contains(plan.From),
            Preview = operation.Details,
            Summary = SettingsPresentation.Summarize,
        }.RunAsync(cancellationToken);
    }
}
