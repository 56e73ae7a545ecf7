using System.Management.Automation;
using PgCluster.Client;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Removes pg_hba.conf rules or user name maps on all nodes.</summary>
[Cmdlet(VerbsCommon.Remove, "PgClusterAccess", SupportsShouldProcess = true, DefaultParameterSetName = Lines)]
[OutputType(typeof(OperationReport), typeof(SettingChange))]
public sealed class RemovePgClusterAccessCommand : AccessCmdlet
{
    /// <summary>The rules as lines of pg_hba.conf.</summary>
    [Parameter(Mandatory = true, Position = 0, ValueFromPipelineByPropertyName = true, ParameterSetName = Lines)]
    [ValidateNotNullOrEmpty]
    [NameFromObject("rule")]
    public string[] Rule { get; set; } = [];

    /// <summary>The lines to remove from pg_ident.conf. The output of <c>Get-PgClusterAccess -UserMap</c> can also be piped in.</summary>
    [Parameter(Mandatory = true, ParameterSetName = Maps)]
    [ValidateNotNullOrEmpty]
    public string[] UserMap { get; set; } = [];

    private protected override string[] Rules => Rule;

    private protected override string[] UserMaps => UserMap;

    private protected override SettingsRequest Request(IReadOnlyList<string>? rules, IReadOnlyList<string>? maps) =>
        new() { RemoveRules = rules, RemoveUserMaps = maps };

    /// <summary>Keeps every row. The operation then refuses to remove a generated rule, instead of skipping it silently.</summary>
    private protected override Task<List<AccessRow>> SelectAsync(
        ClusterConnection cluster, List<AccessRow> rows, CmdletPipeline pipeline, CancellationToken cancellationToken) =>
        Task.FromResult(rows);
}
