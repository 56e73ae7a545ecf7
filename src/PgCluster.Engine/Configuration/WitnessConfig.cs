namespace PgCluster.Engine.Configuration;

/// <summary>A host without PostgreSQL that runs a member of etcd and a health observer.</summary>
internal sealed record WitnessConfig(string Name, string Host)
{
    /// <summary>Empty for a third place.</summary>
    public string Site { get; init; } = "";

    internal static ConfigSection Section() => new TableArraySection<WitnessConfig>("witnesses",
        "One host without PostgreSQL that runs a member of etcd and a health observer.",
        new("", ""), c => c.Witnesses, (c, v) => c with { Witnesses = v })
    {
        { "name", ConfigKinds.Name, w => w.Name, (w, v) => w with { Name = v }, "Name of the host and of its observer.", Fallback.None },
        { "host", ConfigKinds.Host, w => w.Host, (w, v) => w with { Host = v }, "Address of the host in etcd.endpoints.", Fallback.None },
        { "site", SiteConfig.OptionalNameKind, w => w.Site, (w, v) => w with { Site = v }, "Site of the host. Empty for a third place." },
    };
}
