using System.Globalization;
using System.Text.RegularExpressions;

namespace PgCluster.Adapters.Postgres;

/// <summary>Derives the listen_addresses of a new standby that has only the configuration of its source.</summary>
internal static partial class ListenAddresses
{
    /// <summary>The standby's listen_addresses; null when the source's value works on every host.</summary>
    internal static string? ForCopy(string source, string sourceHost, string ownHost)
    {
        var addresses = source.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);
        if (addresses.Any(a => a is "*" or "0.0.0.0" or "::")
            || (sourceHost == ownHost && addresses.Contains(ownHost, StringComparer.Ordinal)))
        {
            return null;
        }

        // The other addresses belong to the source's host.
        return string.Join(", ", addresses.Where(a => a is "localhost" or "127.0.0.1" or "::1" && a != ownHost).Append(ownHost));
    }

    /// <summary>The text of another host's configuration file, with the addresses of this host.</summary>
    internal static string InCopy(string text, string ownHost) => Setting().Replace(text, line =>
        ForCopy(line.Groups[1].Value, sourceHost: "", ownHost) is { } addresses ? $"listen_addresses = '{addresses}'" : line.Value);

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

    [GeneratedRegex(@"(?mi)^[ \t]*listen_addresses[ \t]*=?[ \t]*'([^'\n]*)'")]
    private static partial Regex Setting();
}
