using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>The base of the cmdlets that change pg_hba.conf rules. All piped rules of a cluster share one rollout.</summary>
public abstract class AccessCmdlet : SettingsCmdlet
{
    private readonly ClusterBatches<string> _rules = new();

    private protected abstract string[] Rules { get; }

    /// <inheritdoc/>
    protected override Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        _rules.Add(Session, Rules);
        return Input.IsPiped("Rule") ? Task.CompletedTask : EndAsync(pipeline, cancellationToken);
    }

    /// <inheritdoc/>
    protected override Task EndAsync(CmdletPipeline pipeline, CancellationToken cancellationToken) =>
        _rules.RunAsync(pipeline, (cluster, rules) => ChangeAsync(cluster, Request(rules), pipeline, cancellationToken));

    private protected abstract SettingsRequest Request(IReadOnlyList<string> rules);
}
