using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Adds pg_hba.conf rules on all nodes.</summary>
[Cmdlet(VerbsCommon.Add, "PgClusterAccess", SupportsShouldProcess = true)]
[OutputType(typeof(OperationReport), typeof(SettingChange))]
public sealed class AddPgClusterAccessCommand : SettingsCmdlet
{
    /// <summary>The rules as lines of pg_hba.conf, such as <c>hostssl app app 10.0.0.0/24 scram-sha-256</c>.</summary>
    [Parameter(Mandatory = true, Position = 0)]
    [ValidateNotNullOrEmpty]
    public string[] Rule { get; set; } = [];

    /// <summary>The position among the managed rules. By default, a rule is inserted before the first rule that would hide it.</summary>
    [Parameter]
    [ValidateRange(1, int.MaxValue)]
    public int? Position { get; set; }

    /// <inheritdoc/>
    protected override Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken) =>
        ChangeAsync(Client, new() { AddRules = Rule, Position = Position }, pipeline, cancellationToken);
}
