using static PgCluster.Engine.Configuration.ConfigKinds;

namespace PgCluster.Engine.Configuration;

internal enum Owner
{
    /// <summary>The commands for hosts install, configure and repair it.</summary>
    Pgcluster,

    /// <summary>Its administrator maintains it with other tools. PgCluster uses and checks it, but never changes it.</summary>
    External,
}

/// <summary>Who maintains the programs that a cluster depends on. Neither an address nor a file on a host overrules this record.</summary>
internal sealed record OwnershipConfig
{
    public Owner Etcd { get; init; }

    public Owner Poolers { get; init; }

    public bool OwnsEtcd => Etcd == Owner.Pgcluster;

    public bool OwnsPoolers => Poolers == Owner.Pgcluster;

    public static TableSection<OwnershipConfig> Section() => new("ownership",
        "Who maintains etcd and PgBouncer. PgCluster uses and checks an external program, but never installs, configures or restarts it.",
        c => c.Ownership, (c, s) => c with { Ownership = s })
    {
        { "etcd", Choice<Owner>(), o => o.Etcd, (o, v) => o with { Etcd = v },
            "Owner of etcd, its users and its certificates. An external etcd can be shared with other clusters and with Patroni." },
        { "poolers", Choice<Owner>(), o => o.Poolers, (o, v) => o with { Poolers = v },
            "Owner of PgBouncer. With external, a new host gets no pooler, and only those in [[poolers]] get a proxy." },
    };

    public IEnumerable<ConfigViolation> Check(EtcdConfig etcd)
    {
        if (!OwnsEtcd && etcd.Namespace.Length == 0)
        {
            yield return new(
                ["ownership.etcd", "etcd.namespace"],
                "ownership.etcd is \"external\", but etcd.namespace is empty; set a prefix that no other program uses");
        }
    }
}
