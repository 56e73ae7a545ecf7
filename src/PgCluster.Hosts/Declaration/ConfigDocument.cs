using System.Text.RegularExpressions;
using PgCluster.Adapters.Toml;
using PgCluster.Engine.Features.Sites;

namespace PgCluster.Hosts;

/// <summary>The text of a cluster.toml. An edit keeps all other lines and comments.</summary>
/// <param name="File">Its path, for messages and relative paths.</param>
internal sealed partial record ConfigDocument(string Text, string File)
{
    /// <summary>The configuration without the variables of this process, which the daemons do not have.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.InvalidConfiguration"/>.</exception>
    public ClusterConfig Config => ConfigBinder.Bind(
        new() { File = TomlReader.Parse(Text, File), FileName = File, FileDirectory = Path.GetDirectoryName(File) }).Config;

    // The text, split before each table's header. A piece has the header and all lines up to the next header.
    private string[] Tables => TableStart().Split(Text.ReplaceLineEndings("\n").TrimEnd() + "\n");

    public static string List(IEnumerable<string> items) => $"[{string.Join(", ", items.Select(TomlText.Quote))}]";

    public bool Has(string section, string key) => Tables.Any(table => NameOf(table) == section && Assignment(key).IsMatch(table));

    /// <param name="value">In the syntax of TOML.</param>
    public ConfigDocument Set(string section, string key, string value)
    {
        if (Tables.All(table => NameOf(table) != section))
        {
            throw Unsupported($"[{section}]");
        }

        return Edit(table => NameOf(table) == section ? WithValue(table, key, value) : table);
    }

    /// <summary>The document with these members as etcd.endpoints. Without members, etcd runs elsewhere, and the option stays.</summary>
    public ConfigDocument WithEtcd(IReadOnlyDictionary<string, Uri> members)
    {
        var urls = members.Values.Select(EtcdPlacement.Origin).ToHashSet();
        if (urls.Count == 0 || urls.SetEquals(Config.Etcd.Endpoints))
        {
            return this;
        }

        return Set("etcd", "endpoints", List(urls));
    }

    /// <summary>The document with the endpoints and epoch of this etcd, if that epoch is higher than the document's.</summary>
    public ConfigDocument WithNewer(StoreLocation? store) => store?.Epoch > Config.Etcd.Epoch
        ? Set("etcd", "endpoints", List(store.Endpoints)).Set("etcd", "epoch", Invariant($"{store.Epoch}"))
        : this;

    public ConfigDocument Append(string tables) => this with { Text = string.Concat(Tables) + tables.ReplaceLineEndings("\n") };

    /// <summary>Removes the tables of a host. Comments at the end of such a table are kept, because they describe the next one.</summary>
    public ConfigDocument Without(string host) => Tables.Any(table => IsOf(host, table))
        ? Edit(table => IsOf(host, table) ? FinalComments().Match(table).Value : table)
        : throw Unsupported($"the table of {host}");

    public ConfigDocument WithoutTable(string section) => Edit(table => NameOf(table) == section ? "" : table);

    /// <summary>Gives a host, its pooler and its endpoint of etcd another address.</summary>
    /// <remarks>
    /// The address is replaced only as a whole value or as the host of one: after a quote, slash or bracket, and before a quote, bracket or
    /// port.
    /// </remarks>
    public ConfigDocument Readdress(string host, string from, string to) => Edit(table => IsOf(host, table) || NameOf(table) == "etcd"
        ? Regex.Replace(table, $@"(?<=[""'/\[]){Regex.Escape(from)}(?=[""'\]]|:\d+/?[""'])", to)
        : table);

    private ConfigDocument Edit(Func<string, string> change) => this with { Text = string.Concat(Tables.Select(change)) };

    private PgClusterException Unsupported(string what) => new(
        Reason.InvalidConfiguration, $"could not edit {what} in {File}; write each table with a header on a line of its own");

    private static string WithValue(string table, string key, string value)
    {
        var assignment = Assignment(key);
        if (assignment.IsMatch(table))
        {
            return assignment.Replace(table, found => found.Groups[1].Value + value);
        }

        var afterHeader = table.IndexOf('\n', StringComparison.Ordinal) + 1;
        return table.Insert(afterHeader, $"{key} = {value}\n");
    }

    /// <summary>A pooler beside a node belongs to that node's host.</summary>
    private static bool IsOf(string host, string table)
    {
        if (NameOf(table) is not ("nodes" or "witnesses" or "poolers"))
        {
            return false;
        }

        var node = ValueOf(table, "node");
        return host == (node.Length > 0 ? node : ValueOf(table, "name"));
    }

    private static string NameOf(string table) => Header().Match(table).Groups[1].Value;

    private static string ValueOf(string table, string key) => Assignment(key).Match(table).Groups[2].Value.Trim('"', '\'');

    // Matches "key = value". Group 1 is everything before the value. Group 2 is the value: an array, which may have several lines and
    // comments, or one word.
    private static Regex Assignment(string key) =>
        new($@"(?m)^([ \t]*[""']?{key}[""']?[ \t]*=[ \t]*)(\[(?>""[^""]*""|'[^']*'|#.*|[^\]])*\]|[^\s#]+)");

    // Matches the empty position before each line that begins with a bracket, so that a split keeps the header.
    [GeneratedRegex(@"(?m)^(?=[ \t]*\[)")]
    private static partial Regex TableStart();

    // Group 1 is the name in a header: etcd for [etcd], and nodes for [[nodes]].
    [GeneratedRegex(@"\A[ \t]*\[+[ \t""']*(\w+)")]
    private static partial Regex Header();

    // The comment lines at the end of a table.
    [GeneratedRegex(@"(?m)(^[ \t]*#.*\n+)+\z")]
    private static partial Regex FinalComments();
}
