using System.Globalization;

namespace PgCluster.Adapters.Postgres;

/// <summary>Where a copy of a server listens, when it has nothing but the server's own configuration to go by.</summary>
internal static class ListenAddresses
{
    /// <summary>listen_addresses of the copy; null when that of the source will do on every host.</summary>
    /// <param name="source">listen_addresses of the source.</param>
    /// <param name="sourceHost">Where the source is reached.</param>
    /// <param name="ownHost">Where the copy is to be reached.</param>
    internal static string? ForCopy(string source, string sourceHost, string ownHost)
    {
        var addresses = source.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);
        if (addresses.Any(a => a is "*" or "0.0.0.0" or "::")
            || (sourceHost == ownHost && addresses.Contains(ownHost, StringComparer.Ordinal)))
        {
            return null;
        }

        // Its other addresses are the source's host's.
        return string.Join(", ", addresses.Where(a => a is "localhost" or "127.0.0.1" or "::1" && a != ownHost).Append(ownHost));
    }

    /// <summary>
    /// True when the list has only loopback addresses, and <paramref name="host"/> is none of them. Names are not resolved.
    /// </summary>
    internal static bool Excludes(string addresses, string host) => !IsLocalhost(host) && !host.StartsWith('/')
        && addresses.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries).All(IsLocalhost);

    /// <summary>Gives the configuration of another node this node's port and addresses.</summary>
    internal static bool SetOwn(PostgresAutoConf conf, LocalPostgresOptions node, string source, string sourceHost) =>
        conf.Set("port", node.Port.ToString(CultureInfo.InvariantCulture))
        | (ForCopy(source, sourceHost, node.Host) is { } addresses && conf.Set("listen_addresses", addresses));

    private static bool IsLocalhost(string address) => address is "localhost" or "127.0.0.1" or "::1";
}
