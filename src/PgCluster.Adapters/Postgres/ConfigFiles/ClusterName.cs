using System.Text.RegularExpressions;

namespace PgCluster.Adapters.Postgres;

/// <summary>Derives the cluster_name of a new standby that has only the configuration of its source.</summary>
internal static class ClusterName
{
    /// <summary>"shop/pg04" for "shop/pg01". Null when the source's value does not name its node, as Debian's "15/main".</summary>
    internal static string? ForCopy(string source, string sourceNode, string ownNode)
    {
        var word = new Regex($"(?<![A-Za-z0-9]){Regex.Escape(sourceNode)}(?![A-Za-z0-9])", RegexOptions.RightToLeft).Match(source);
        return word.Success ? source[..word.Index] + ownNode + source[(word.Index + word.Length)..] : null;
    }
}
