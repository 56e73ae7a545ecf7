using System.Management.Automation;
using PgCluster.Client;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Replaces the managed pg_hba.conf rules on all nodes.</summary>
[Cmdlet(VerbsCommon.Set, "PgClusterAccess", SupportsShouldProcess = true, DefaultParameterSetName = Lines)]
[OutputType(typeof(OperationReport), typeof(SettingChange))]
public sealed class SetPgClusterAccessCommand : AccessCmdlet
{
    /// <summary>The lines of pg_hba.conf in order, without the generated rules.</summary>
    [Parameter(Mandatory = true, Position = 0, ValueFromPipelineByPropertyName = true, ParameterSetName = Lines)]
    [ValidateNotNullOrEmpty]
    [RuleFromObject]
    public string[] Rule { get; set; } = [];

    private protected override string[] Rules => Rule;

    // A row with the column Method is a complete rule, as Get-PgClusterAccess returns it, and may be copied to another cluster.
    private protected override bool CopiesInput => InputObject?.Properties["Method"] is not null;

    private protected override SettingsRequest Request(IReadOnlyList<string>? rules, IReadOnlyList<string>? maps) =>
        new() { Rules = rules };

    private protected override async Task<List<AccessRow>> SelectAsync(
        ClusterConnection cluster, List<AccessRow> rows, CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var selected = await base.SelectAsync(cluster, rows, pipeline, cancellationToken);
        if (selected is [])
        {
            throw new PgClusterException(PgCluster.Reason.InvalidArgument, "the input has only generated rules; add the rules to keep");
        }

        // The order of the input decides, and not the column Position. If the two disagree in a file, the user has probably edited the
        // column to move a rule, so that is an error. For objects from a cmdlet, it is a warning.
        var placed = selected.FindAll(row => row.Position is not null);
        foreach (var (earlier, later) in placed.Zip(placed.Skip(1)).Where(pair => pair.First.Position >= pair.Second.Position).Take(1))
        {
            var conflict = $"the Position {later.Position} follows the Position {earlier.Position} in the input";
            if (later.IsExported)
            {
                throw new PgClusterException(
                    PgCluster.Reason.InvalidArgument, $"{conflict}; number the rows in their order, or remove the column Position");
            }

            pipeline.Warning($"The rules get the order of the input, although {conflict}.");
        }

        return selected;
    }
}
