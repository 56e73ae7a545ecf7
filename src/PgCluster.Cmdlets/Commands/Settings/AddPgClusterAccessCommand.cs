using System.Management.Automation;
using System.Net;
using PgCluster.Client;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Adds pg_hba.conf rules or user name maps on all nodes.</summary>
[Cmdlet(VerbsCommon.Add, "PgClusterAccess", SupportsShouldProcess = true, DefaultParameterSetName = Lines)]
[OutputType(typeof(OperationReport), typeof(SettingChange))]
public sealed class AddPgClusterAccessCommand : AccessCmdlet
{
    private const string Fields = "Fields";

    /// <summary>The rules as lines of pg_hba.conf, such as <c>hostssl app app 10.0.0.0/24 scram-sha-256</c>.</summary>
    [Parameter(Mandatory = true, Position = 0, ValueFromPipelineByPropertyName = true, ParameterSetName = Lines)]
    [ValidateNotNullOrEmpty]
    [RuleFromObject]
    public string[] Rule { get; set; } = [];

    /// <summary>The lines to add to pg_ident.conf, such as <c>krb /^(.*)@EXAMPLE\.COM$ \1</c>.</summary>
    [Parameter(Mandatory = true, ParameterSetName = Maps)]
    [ValidateNotNullOrEmpty]
    public string[] UserMap { get; set; } = [];

    /// <summary>The clients' networks, such as <c>10.0.1.0/24</c>. Each gets a rule for TLS connections, if the cluster has TLS.</summary>
    [Parameter(Mandatory = true, ParameterSetName = Fields)]
    [ValidateNotNullOrEmpty]
    public string[] Address { get; set; } = [];

    /// <summary>The databases of the rule, or <c>all</c>.</summary>
    [Parameter(Mandatory = true, ParameterSetName = Fields)]
    [ValidateNotNullOrEmpty]
    public string[] Database { get; set; } = [];

    /// <summary>The roles of the rule, or <c>all</c>.</summary>
    [Parameter(Mandatory = true, ParameterSetName = Fields)]
    [ValidateNotNullOrEmpty]
    public string[] User { get; set; } = [];

    /// <summary>The authentication method, with its options.</summary>
    [Parameter(ParameterSetName = Fields)]
    [ValidateNotNullOrEmpty]
    public string Method { get; set; } = "scram-sha-256";

    /// <summary>The position among the managed rules. By default, a rule is inserted before the first rule that would hide it.</summary>
    [Parameter]
    [ValidateRange(1, int.MaxValue)]
    [Number]
    public int? Position { get; set; }

    private protected override string[] Rules => Rule;

    private protected override string[] UserMaps => UserMap;

    // A complete rule or line of a map, as Get-PgClusterAccess returns it, may be copied to another cluster.
    private protected override bool CopiesInput =>
        InputObject is { } row && (row.Properties["Method"] is not null || AccessRow.HasUserMap(row));

    private protected override IEnumerable<string> ComposeRules()
    {
        foreach (var address in Address)
        {
            // PostgreSQL would read an address without a mask, and the method after it, as an invalid pair.
            var network = IPAddress.TryParse(address, out var single) ? $"{single}/{8 * single.GetAddressBytes().Length}" : address;
            var type = Client.ServersHaveTls ? "hostssl" : "host";
            yield return $"{type} {Field(Database)} {Field(User)} {Field([network])} {Method}";
        }
    }

    private protected override SettingsRequest Request(IReadOnlyList<string>? rules, IReadOnlyList<string>? maps) =>
        new() { AddRules = rules, AddUserMaps = maps, Position = Position };

    private protected override async Task<List<AccessRow>> SelectAsync(
        ClusterConnection cluster, List<AccessRow> rows, CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        if (rows.Exists(row => row is { IsExported: true, Position: not null }))
        {
            pipeline.Warning("The column Position is ignored. To place the rules, use -Position or Set-PgClusterAccess.");
        }

        return await base.SelectAsync(cluster, rows, pipeline, cancellationToken);
    }

    private static string Field(string[] names) => string.Join(',', names.Select(Quote));

    /// <summary>Quotes a name that would otherwise end the field, or the line.</summary>
    private static string Quote(string name) =>
        name.AsSpan().IndexOfAny(' ', '\t', '#') < 0 ? name : $"\"{name.Replace("\"", "\"\"", StringComparison.Ordinal)}\"";
}
