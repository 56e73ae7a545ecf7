using System.Text;

namespace PgCluster.Engine.Configuration;

/// <summary>
/// Writes a configuration as TOML that reads back as the same configuration. Secrets are named by their files and so never in it.
/// </summary>
internal static class ConfigRenderer
{
    // The first release refuses a file that has these, and a cluster has one file while an upgrade rolls: they are comments until somebody sets them.
    static readonly string[] Later =
    [
        "tls.operators", "tls.data_loss_operators", "postgres.ca_file", "postgres.authentication", "agent.pgcm_clients", "rejoin.logical_slots", "poolers.ca_file",
        "rejoin.keep_wal_limit", "rejoin.external_slots", "failover.max_data_loss",
        "nodes.config_file", "postgres.allow_from",
        "notifications.implicit_tls", "notifications.helo_name", "notifications.ca_file", "poolers.http",
    ];

    /// <summary>Writes every option.</summary>
    /// <param name="comments">
    /// True for a comment before each option: what it is for, its unit, its default and, with origins, where it came from.
    /// </param>
    /// <param name="origins">Where values came from; null when nobody knows.</param>
    /// <returns>TOML with LF line ends.</returns>
    public static string Render(ClusterConfig config, bool comments, ConfigOrigins? origins = null)
    {
        var toml = new StringBuilder();
        foreach (var section in ConfigSchema.Sections)
        {
            foreach (var (path, values) in section.Write(config))
            {
                if (toml.Length > 0)
                {
                    toml.Append('\n');
                }

                if (comments)
                {
                    AppendComment(toml, section.Help);
                }

                toml.Append(section.Header).Append('\n');
                foreach (var (option, value) in values)
                {
                    if (comments)
                    {
                        AppendComment(toml, Comment(option, origins?[$"{path}.{option.Name}"]));
                    }

                    var isComment = value == option.DefaultText && Later.Contains(option.Path);
                    if (comments || !isComment)
                    {
                        toml.Append(isComment ? "# " : "").Append(option.Name).Append(" = ").Append(value).Append('\n');
                    }
                }
            }
        }

        return toml.ToString();
    }

    static string Comment(ConfigOption option, ConfigOrigin? origin)
    {
        var known = option.DefaultText is { } text ? $"default {text}" : "required";
        return $"{option.Help} ({option.Unit}; {known}{(origin is null ? "" : $"; from {origin}")})";
    }

    // A file's name may hold anything, a line end included: it must not end the comment.
    static void AppendComment(StringBuilder toml, string text) =>
        toml.Append("# ").Append([.. text.Select(c => char.IsControl(c) ? '?' : c)]).Append('\n');
}
