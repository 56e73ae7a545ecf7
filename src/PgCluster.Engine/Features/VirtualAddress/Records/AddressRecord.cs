namespace PgCluster.Engine.Features.VirtualAddress;

/// <summary>The appointment of a holder. Agents pass it to each other and copy it to etcd; everywhere the later one wins.</summary>
/// <param name="Term">One more than the term of the previous holder.</param>
internal sealed record AddressRecord(string Node, long Term, string Why) : IJsonRecord
{
    public static string KeyOf(string site) => StoreKeys.VirtualAddress + (site == SiteConfig.Main ? "" : $"-{site}");

    /// <summary>The name decides between two concurrent appointments.</summary>
    public bool Supersedes(AddressRecord? other) =>
        other is null || Term > other.Term || (Term == other.Term && string.CompareOrdinal(Node, other.Node) < 0);
}
