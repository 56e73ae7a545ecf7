using PgCluster.Engine.Access;

namespace PgCluster.Engine.Operations;

/// <summary>Warns of pg_hba.conf rules that admit TCP clients without authentication.</summary>
internal static class TrustCheck
{
    public static IEnumerable<PreflightCheck> Run(CheckupFacts facts)
    {
        var known = facts.Settings.Where(node => node.Value.Access is not null).OrderBy(node => node.Key, StringComparer.Ordinal).ToList();
        var trusted = from node in known
                      let addresses = string.Join(", ", node.Value.Access!.Where(Trusts).Select(rule => rule.Address).Distinct())
                      where addresses.Length > 0
                      group node.Key by addresses into nodes
                      select new PreflightCheck("TrustOverTcp", CheckStatus.Warning,
                          $"pg_hba.conf on {string.Join(", ", nodes)} admits clients from {nodes.Key} without authentication",
                          "replace trust by scram-sha-256; Get-Help about_PgGuide_settings also shows how to change the generated rules");
        return known.Count == 0 ? [] : trusted.DefaultIfEmpty(new(
            "TrustOverTcp", CheckStatus.Passed,
            $"pg_hba.conf on {string.Join(", ", known.Select(node => node.Key))} trusts no TCP client"));
    }

    private static bool Trusts(HbaRule rule) => rule is { Type: not "local", Method: "trust" };
}
