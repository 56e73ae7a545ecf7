using System.Globalization;
using System.Management.Automation;

namespace PgCluster.Cmdlets;

/// <summary>Reads the options of a node from a row, as Import-Csv returns it. An empty cell leaves its option unchanged.</summary>
internal sealed class NodeRow(PSObject row)
{
    /// <summary>The columns that are neither an option nor any other property of a node.</summary>
    public IEnumerable<string> UnknownColumns => row.Properties.Select(column => column.Name).Except(
        PSObject.AsPSObject(new ClusterNode { Cluster = "", Name = "", Host = "", Port = 0 }).Properties.Select(p => p.Name).Append("Tag"),
        StringComparer.OrdinalIgnoreCase);

    public SetNodeRequest Read() => new()
    {
        Name = "", FailureDomain = Text("FailureDomain"), Weight = Number("Weight"), NoFailover = Flag("NoFailover"),
        NoSync = Flag("NoSync"), SyncPriority = Number("SyncPriority"), ReplicateFrom = List("ReplicateFrom"),
        CloneFrom = Flag("CloneFrom"), NoLoadBalance = Flag("NoLoadBalance"), Tags = List("Tag") ?? List("Tags"), Site = Text("Site"),
    };

    private string? Text(string column) => OptionTable.Text(row.Properties[column]?.Value).Trim() is [_, ..] text ? text : null;

    private string[]? List(string column) => Text(column)?.Split(',', StringSplitOptions.TrimEntries);

    private int? Number(string column) => Text(column) switch
    {
        null => null,
        var text => int.TryParse(text, CultureInfo.InvariantCulture, out var number) ? number : throw Invalid(column, "an integer"),
    };

    private bool? Flag(string column) => Text(column)?.ToUpperInvariant() switch
    {
        null => null,
        "TRUE" or "YES" or "ON" or "1" => true,
        "FALSE" or "NO" or "OFF" or "0" => false,
        _ => throw Invalid(column, "True or False"),
    };

    private PgClusterException Invalid(string column, string expected) =>
        new(Reason.InvalidArgument, $"the column {column} of {Text("Node") ?? Text("Name")} is '{Text(column)}'; expected {expected}");
}
