using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Removes pg_hba.conf rules on all nodes.</summary>
[Cmdlet(VerbsCommon.Remove, "PgClusterAccess", SupportsShouldProcess = true)]
[OutputType(typeof(OperationReport), typeof(SettingChange))]
public sealed class RemovePgClusterAccessCommand : SettingsCmdlet
{
    // Piped rules are removed in one rollout.
    private readonly Dictionary<PgClusterSession, List<string>> _rules = [];

    /// <summary>The rules as lines of pg_hba.conf.</summary>
    [Parameter(Mandatory = true, Position = 0, ValueFromPipelineByPropertyName = true)]
    [ValidateNotNullOrEmpty]
    [NameFromObject("rule")]
    public string[] Rule { get; set; } = [];

    /// <inheritdoc/>
    protected override Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        _rules[Session] = [.. _rules.GetValueOrDefault(Session, []).Union(Rule)];
        return Task.CompletedTask;
    }

    /// <inheritdoc/>
    protected override async Task EndAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        foreach (var (session, rules) in _rules)
        {
            pipeline.Origin = session.Origin;
            await ChangeAsync(session.Use(), new() { RemoveRules = rules }, pipeline, cancellationToken);
        }
    }
}
