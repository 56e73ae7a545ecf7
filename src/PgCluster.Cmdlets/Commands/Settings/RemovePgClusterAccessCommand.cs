using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Removes pg_hba.conf rules on all nodes.</summary>
[Cmdlet(VerbsCommon.Remove, "PgClusterAccess", SupportsShouldProcess = true)]
[OutputType(typeof(OperationReport), typeof(SettingChange))]
public sealed class RemovePgClusterAccessCommand : AccessCmdlet
{
    /// <summary>The rules as lines of pg_hba.conf.</summary>
    [Parameter(Mandatory = true, Position = 0, ValueFromPipelineByPropertyName = true)]
    [ValidateNotNullOrEmpty]
    [NameFromObject("rule")]
    public string[] Rule { get; set; } = [];

    private protected override string[] Rules => Rule;

    private protected override SettingsRequest Request(IReadOnlyList<string> rules) => new() { RemoveRules = rules };
}
