using System.Globalization;
using System.Xml;
using System.Xml.Linq;
using System.Xml.XPath;

namespace PgCluster.Engine.Managers.Pacemaker;

/// <summary>
/// Pacemaker's cluster information base, as far as it is about PostgreSQL: who is a member, what the resource agents say of their servers,
/// and what stands in the way of a failover. It is read from what <c>cibadmin --query --local</c> prints; schemas of Pacemaker 1.1 to 3.0
/// are understood.
/// </summary>
internal sealed record Cib
{
    private XElement? _document;

    /// <summary>Whether the partition that this was read in may decide anything.</summary>
    public required bool HasQuorum { get; init; }

    /// <summary>Whether Pacemaker leaves all resources alone (<c>maintenance-mode</c>).</summary>
    public required bool InMaintenance { get; init; }

    /// <summary>
    /// Whether a node that is lost is fenced before its resources start elsewhere (<c>fencing-enabled</c>, before Pacemaker 3.0.2
    /// <c>stonith-enabled</c>, which is on unless it is turned off).
    /// </summary>
    public required bool Fences { get; init; }

    /// <summary>What a partition does with its resources when it has no quorum (<c>no-quorum-policy</c>).</summary>
    public required string QuorumPolicy { get; init; }

    /// <summary>The configured nodes, in their order.</summary>
    public required IReadOnlyList<CibNode> Nodes { get; init; }

    /// <summary>The resources of the agent ocf:heartbeat:pgsql, in their order.</summary>
    public required IReadOnlyList<PgsqlResource> Servers { get; init; }

    /// <summary>Location constraints that moving a resource by hand leaves behind (<c>cli-prefer-…</c>, <c>cli-ban-…</c>).</summary>
    public required IReadOnlyList<CibConstraint> Moves { get; init; }

    /// <summary>
    /// Names of the nodes that an XPath selects: elements that bear a node's name (<c>uname</c>), or failing that its id.
    /// </summary>
    /// <param name="xpath">XPath 1.0 over the whole document.</param>
    public IReadOnlySet<string> Select(string xpath) => (_document?.XPathSelectElements(xpath) ?? [])
        .Select(e => Nodes.FirstOrDefault(n => n.Name == Text(e, "uname")) ?? Nodes.FirstOrDefault(n => n.Id == Text(e, "id")))
        .OfType<CibNode>().Select(n => n.Name).ToHashSet(StringComparer.Ordinal);

    /// <summary>Reads a document.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.NotSupportedHere"/>: it is no cluster information base.</exception>
    public static Cib Parse(string xml)
    {
        XElement cib;
        try
        {
            cib = XDocument.Parse(xml).Root!;
        }
        catch (XmlException e)
        {
            throw new PgClusterException(Reason.NotSupportedHere, $"could not parse the output of cibadmin: {e.Message}", e);
        }

        if (cib.Name.LocalName != "cib" || cib.Element("configuration") is not { } configuration)
        {
            throw new PgClusterException(
                Reason.NotSupportedHere, $"could not parse the output of cibadmin: the root element is <{cib.Name.LocalName}>, not <cib>");
        }

        var options = Pairs(configuration.Element("crm_config"));
        var states = (cib.Element("status")?.Elements("node_state") ?? []).ToLookup(s => Text(s, "uname"), StringComparer.Ordinal);
        return new Cib
        {
            _document = cib,
            HasQuorum = IsTrue(Text(cib, "have-quorum")),
            InMaintenance = IsTrue(options.GetValueOrDefault("maintenance-mode")),
            Fences = IsTrue(options.GetValueOrDefault("fencing-enabled") ?? options.GetValueOrDefault("stonith-enabled", "true")),
            QuorumPolicy = options.GetValueOrDefault("no-quorum-policy", "stop"),
            Nodes =
            [
                .. (configuration.Element("nodes")?.Elements("node") ?? [])
                    .Select(n => NodeOf(n, states[Text(n, "uname")].FirstOrDefault()))
            ],
            Servers =
            [
                .. (configuration.Element("resources")?.Descendants("primitive") ?? []).Select(p => (Primitive: p, Template: TemplateOf(p)))
                    .Where(r => IsPgsql(r.Template ?? r.Primitive)).Select(r => ServerOf(r.Primitive, r.Template))
            ],
            Moves =
            [
                .. (configuration.Element("constraints")?.Elements("rsc_location") ?? [])
                    .Select(c => new CibConstraint(Text(c, "id"), Text(c, "rsc")))
                    .Where(c =>
                        c.Id.StartsWith("cli-prefer-", StringComparison.Ordinal) || c.Id.StartsWith("cli-ban-", StringComparison.Ordinal)),
            ],
        };
    }

    private static CibNode NodeOf(XElement node, XElement? state)
    {
        var configured = Pairs(node);
        var transient = Pairs(state?.Element("transient_attributes"));
        return new CibNode
        {
            Id = Text(node, "id"),
            Name = Text(node, "uname"),

            // Up to 2.1.6 these two are words, later the second since which it is so.
            IsOnline = state is not null && IsOn(Text(state, "in_ccm")) && IsOn(Text(state, "crmd")),
            InStandby = IsTrue(configured.GetValueOrDefault("standby")) || IsTrue(transient.GetValueOrDefault("standby")),
            Attributes = configured,
            Transient = transient,
            ExitReasons = ExitReasons(state),
        };

        static bool IsOn(string value) =>
            value is "true" or "online" || (long.TryParse(value, CultureInfo.InvariantCulture, out var since) && since > 0);
    }

    /// <summary>What the resource agents said when an action failed last, by resource.</summary>
    private static Dictionary<string, string> ExitReasons(XElement? state) => (state?.Descendants("lrm_resource") ?? [])
        .Select(r => (Resource: Text(r, "id").Split(':')[0],
            Failed: r.Elements("lrm_rsc_op").Where(o => Text(o, "exit-reason").Length > 0).MaxBy(When)))
        .Where(r => r.Failed is not null).DistinctBy(r => r.Resource)
        .ToDictionary(r => r.Resource, r => Text(r.Failed!, "exit-reason"), StringComparer.Ordinal);

    private static long When(XElement action) =>
        long.TryParse(Text(action, "last-rc-change"), CultureInfo.InvariantCulture, out var seconds) ? seconds : 0;

    private static bool IsPgsql(XElement resource) =>
        Text(resource, "class") == "ocf" && Text(resource, "provider") == "heartbeat" && Text(resource, "type") == "pgsql";

    /// <summary>What a primitive is made from, which then says its class and type; null for one that says so itself.</summary>
    private static XElement? TemplateOf(XElement primitive) => Text(primitive, "template") is { Length: > 0 } name
        ? primitive.Ancestors("resources").Elements("template").FirstOrDefault(t => Text(t, "id") == name)
        : null;

    private static PgsqlResource ServerOf(XElement primitive, XElement? template)
    {
        var settings = Pairs(template, "instance_attributes");
        foreach (var (name, value) in Pairs(primitive, "instance_attributes"))
        {
            settings[name] = value;
        }

        var around = primitive.Ancestors().FirstOrDefault(a => a.Name.LocalName is "master" or "clone");
        var isPromotable = around is not null
            && (around.Name.LocalName == "master" || IsTrue(Pairs(around, "meta_attributes").GetValueOrDefault("promotable")));
        return new PgsqlResource(
            Text(primitive, "id"), isPromotable ? Text(around!, "id") : null, settings.GetValueOrDefault("tmpdir", "/var/lib/pgsql/tmp"),
            settings.GetValueOrDefault("pgdata", "/var/lib/pgsql/data"))
        {
            IsSynchronous = settings.GetValueOrDefault("rep_mode") == "sync",
        };
    }

    /// <summary>Names and values of every set of attributes right below an element.</summary>
    private static Dictionary<string, string> Pairs(XElement? element, string? set = null)
    {
        var pairs = new Dictionary<string, string>(StringComparer.Ordinal);
        foreach (var pair in (element?.Elements() ?? []).Where(e => set is null || e.Name.LocalName == set)
            .SelectMany(e => e.Elements("nvpair")))
        {
            pairs[Text(pair, "name")] = Text(pair, "value");
        }

        return pairs;
    }

    private static string Text(XElement element, string attribute) => element.Attribute(attribute)?.Value ?? "";

    /// <summary>What Pacemaker takes for true.</summary>
    private static bool IsTrue(string? value) => value?.ToLowerInvariant() is "true" or "on" or "yes" or "y" or "1";
}

/// <summary>A node of Pacemaker's.</summary>
internal sealed record CibNode
{
    /// <summary>Its id, which corosync knows it by too.</summary>
    public required string Id { get; init; }

    public required string Name { get; init; }

    /// <summary>Whether it is a member now and its controller answers.</summary>
    public required bool IsOnline { get; init; }

    /// <summary>Whether it was told to run nothing, for good or until its next start.</summary>
    public required bool InStandby { get; init; }

    /// <summary>Its attributes that outlive it: what they say of the server may be about a node that is gone.</summary>
    public required IReadOnlyDictionary<string, string> Attributes { get; init; }

    /// <summary>Its attributes of this life: they are gone when it is.</summary>
    public required IReadOnlyDictionary<string, string> Transient { get; init; }

    /// <summary>Why an action of a resource failed here last, in the words of its agent.</summary>
    public required IReadOnlyDictionary<string, string> ExitReasons { get; init; }
}

/// <summary>PostgreSQL as Pacemaker runs it.</summary>
/// <param name="Name">The primitive; the attributes of the nodes begin with it.</param>
/// <param name="Group">
/// The clone around it, promotable or of the old kind <c>master</c>, which is what is moved; null when its instances cannot be promoted.
/// </param>
/// <param name="TemporaryDirectory">Where the agent keeps its lock file, on every node (<c>tmpdir</c>).</param>
/// <param name="DataDirectory">The server's data directory, on every node (<c>pgdata</c>).</param>
internal sealed record PgsqlResource(string Name, string? Group, string TemporaryDirectory, string DataDirectory)
{
    /// <summary>True when the resource agent has commits wait for a standby (<c>rep_mode</c>): it promotes nobody else.</summary>
    public bool IsSynchronous { get; init; }
}
