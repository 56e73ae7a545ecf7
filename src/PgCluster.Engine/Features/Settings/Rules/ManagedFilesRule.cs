using PgCluster.Engine.Access;

namespace PgCluster.Engine.Features.Settings;

/// <summary>
/// Derives a node's pgcluster.conf, pg_hba.conf and pg_ident.conf from a revision. The revision comes from etcd, so it is validated again
/// here. Each line is parsed once more for that reason.
/// </summary>
internal static class ManagedFilesRule
{
    /// <summary>The content of a node's files at a revision.</summary>
    /// <exception cref="PgClusterException">
    /// <see cref="Reason.InvalidConfiguration"/>: the revision was not written by PgCluster.
    /// </exception>
    public static ManagedFiles For(SettingsRevision revision, ClusterConfig config, string node)
    {
        var values = (revision.Settings ?? SettingValues.Empty).For(node);
        try
        {
            foreach (var (name, value) in values)
            {
                if (!SettingText.IsName(name) || SettingPolicy.WhyRefused(name) is not null || value.AsSpan().ContainsAny('\n', '\r', '\0'))
                {
                    throw new FormatException($"the setting {name} is not allowed");
                }
            }

            IReadOnlyList<string>? rules = null;
            if (revision.Access is { } access)
            {
                rules = [.. ManagedAccess.Compose(access, config).Select(rule => HbaRule.Parse(rule.ToString()).ToString())];
            }

            var maps = revision.UserMaps;
            if (maps is not null)
            {
                maps = maps with { Lines = [.. maps.Lines.Select(line => UserMapLine.Parse(line).ToString())] };
            }

            return new(revision.Number, values, rules, revision.Access?.Revision ?? 0)
            {
                UserMaps = maps,
                NodeOverrides = [.. values.Keys.Where(key => revision.Settings!.Find(node, key) is not null)],
            };
        }
        catch (FormatException e)
        {
            throw new PgClusterException(Reason.InvalidConfiguration, $"the cluster's settings are invalid: {e.Message}", e);
        }
    }
}
