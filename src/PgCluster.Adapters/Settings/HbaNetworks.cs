using System.Net;
using System.Net.NetworkInformation;
using PgCluster.Engine.Access;

namespace PgCluster.Adapters.Settings;

/// <summary>Finds the networks for which the keywords samehost and samenet stand on this host.</summary>
internal static class HbaNetworks
{
    internal static IEnumerable<KeyValuePair<string, IReadOnlyList<string>>> OfKeywords(IEnumerable<HbaRule> rules) =>
        from keyword in rules.Select(rule => rule.Address).Intersect(["samehost", "samenet"])
        let addresses = NetworkInterface.GetAllNetworkInterfaces().SelectMany(i => i.GetIPProperties().UnicastAddresses)
        select KeyValuePair.Create(
            keyword, Sorted(addresses.Select(own => (own.Address, keyword == "samenet" ? own.PrefixLength : (int?)null))));

    internal static IReadOnlyList<string> Sorted(IEnumerable<(IPAddress Address, int? Prefix)> networks) =>
    [
        .. networks.Select(network => (Bytes: network.Address.GetAddressBytes(), network.Prefix))
            .Select(network => new IPNetwork(new(network.Bytes), network.Prefix ?? (network.Bytes.Length * 8)).ToString())
            .Distinct().Order(StringComparer.Ordinal),
    ];
}
