using System.Management.Automation;

namespace PgCluster.Commands;

/// <summary>Replaces the managed pg_hba.conf rules on all nodes.</summary>
[Cmdlet(VerbsCommon.Set, "PgClusterAccess", SupportsShouldProcess = true)]
[OutputType(typeof(OperationReport), typeof(SettingChange))]
public sealed class SetPgClusterAccessCommand : AccessCmdlet
{
    /// <summary>The lines of pg_hba.conf in order, without the generated rules.</summary>
    [Parameter(Mandatory = true, Position = 0, ValueFromPipelineByPropertyName = true)]
    [ValidateNotNullOrEmpty]
    public string[] Rule { get; set; } = [];

    private protected override string[] Rules => Rule;

    private protected override bool CopiesInput => Input.IsPiped(nameof(Rule)) && Input.Record!.Properties["Method"] is not null;

    private protected override SettingsRequest Request(IReadOnlyList<string> rules) => new() { Rules = rules };
}
