using System.Management.Automation;
using PgCluster.Client;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>The base of the cmdlets that change access rules and user name maps. All piped rows of a cluster share one rollout.</summary>
public abstract class AccessCmdlet : SettingsCmdlet
{
    private protected const string Lines = "Lines";
    private protected const string Maps = "UserMaps";

    // _current has the rules of the current record, which PrepareProcess reads on the pipeline thread. _rows collects those of all records
    // for EndAsync.
    private readonly ClusterBatches<AccessRow> _rows = new();
    private AccessRow[] _current = [];

    /// <summary>
    /// A row with the column <c>Rule</c>, or with the columns <c>Type</c>, <c>Database</c>, <c>User</c>, <c>Address</c> and <c>Method</c>.
    /// If it has both, they must agree.
    /// </summary>
    /// <remarks>Unless this set also binds by property name, PowerShell tries only the default set.</remarks>
    [Parameter(Mandatory = true, ValueFromPipeline = true, ValueFromPipelineByPropertyName = true, ParameterSetName = "Rows")]
    public PSObject? InputObject { get; set; }

    private protected abstract string[] Rules { get; }

    /// <summary>The lines of the parameter UserMap; null for a cmdlet that changes no maps.</summary>
    private protected virtual string[]? UserMaps => null;

    /// <inheritdoc/>
    protected override void PrepareProcess()
    {
        base.PrepareProcess();
        if (UserMaps is [_, ..] lines)
        {
            _current = [.. lines.Select(line => new AccessRow(line) { IsUserMap = true })];
            return;
        }

        if (UserMaps is not null && InputObject is { } map && AccessRow.HasUserMap(map))
        {
            _current = [AccessRow.ReadUserMap(map)];
            return;
        }

        if (InputObject is { } row && !AccessRow.IsRule(row))
        {
            throw new PgClusterException(
                PgCluster.Reason.InvalidArgument,
                "the input does not name a rule; it needs the column Rule, or Type, Database, User, Address and Method, but has "
                    + string.Join(", ", row.Properties.Select(column => $"'{column.Name}'")));
        }

        _current = InputObject is null ? [.. Rules.Select(line => new AccessRow(line))] : AccessRow.Read(InputObject);
    }

    /// <inheritdoc/>
    protected override Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        // The rules are a copy if they were read from another cluster than the one that is changed.
        var isCopy = !Input.Origins.All(Session.Origin.Matches);
        _rows.Add(Session, _current.Select(row => row with { IsCopy = isCopy }));
        _rows.Add(Session, ComposeRules().Select(line => new AccessRow(line)));
        var expectsMoreRules = InputObject is not null || Input.IsPiped("Rule");
        if (expectsMoreRules)
        {
            return Task.CompletedTask;
        }

        return EndAsync(pipeline, cancellationToken);
    }

    /// <inheritdoc/>
    protected override Task EndAsync(CmdletPipeline pipeline, CancellationToken cancellationToken) =>
        _rows.RunAsync(pipeline, async (cluster, rows) =>
        {
            string[]? rules = null;
            if (rows.FindAll(row => !row.IsUserMap) is [_, ..] ruleRows)
            {
                var selected = await SelectAsync(cluster, ruleRows, pipeline, cancellationToken);
                rules = [.. selected.Select(row => row.Line).Distinct()];
            }

            string[] maps = [.. rows.Where(row => row.IsUserMap).Select(row => row.Line).Distinct()];
            await ChangeAsync(cluster, Request(rules, maps is [] ? null : maps), pipeline, cancellationToken);
        });

    /// <summary>The rules that separate parameters describe, for the current cluster.</summary>
    private protected virtual IEnumerable<string> ComposeRules() => [];

    /// <summary>Each list is null if the input has no such lines.</summary>
    private protected abstract SettingsRequest Request(IReadOnlyList<string>? rules, IReadOnlyList<string>? maps);

    /// <summary>
    /// Returns the rows of one cluster that belong in the request. Rows from a file, or without the column Rule, may include the rules that
    /// the agents generate. Those are left out, so that they do not become managed rules.
    /// </summary>
    private protected virtual async Task<List<AccessRow>> SelectAsync(
        ClusterConnection cluster, List<AccessRow> rows, CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        if (!rows.Exists(row => row.IsExported || row.IsComposed))
        {
            return rows;
        }

        var generated = new GeneratedRules(await cluster.Settings.GetAccessAsync(cancellationToken));
        return rows.FindAll(row => !generated.Contains(row, pipeline.Warning));
    }
}
