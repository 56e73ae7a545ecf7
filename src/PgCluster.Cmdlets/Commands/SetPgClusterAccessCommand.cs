using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Replaces the managed pg_hba.conf rules on all nodes.</summary>
[Cmdlet(VerbsCommon.Set, "PgClusterAccess", SupportsShouldProcess = true)]
[OutputType(typeof(OperationReport), typeof(SettingChange))]
public sealed class SetPgClusterAccessCommand : SettingsCmdlet
{
    /// <summary>The lines of pg_hba.conf in order, without the generated rules.</summary>
    [Parameter(Mandatory = true, Position = 0)]
    [ValidateNotNullOrEmpty]
    public string[] Rule { get; set; } = [];

    /// <inheritdoc/>
    protected override Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken) =>
        ChangeAsync(Client, new() { Rules = Rule }, pipeline, cancellationToken);
}
