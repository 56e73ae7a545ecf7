using System.Text.RegularExpressions;
using PgCluster.Engine.Poolers;

namespace PgCluster.Hosts;

/// <summary>Carries a change of [certificate] into a PgBouncer template that an administrator has edited.</summary>
internal sealed partial class TemplateCertificates(ClusterConfig before, ClusterConfig after)
{
    private bool ChangesLines =>
        (before.Certificate.IsExternal || after.Certificate.IsExternal) && !LinesOf(before).SequenceEqual(LinesOf(after));

    private bool ChangesVerification =>
        ChangesLines && (before.ServerCaFile, before.ServerSslMode) != (after.ServerCaFile, after.ServerSslMode);

    /// <summary>Replaces those lines about certificates that are still as PgCluster generated them.</summary>
    public string Adapt(string template)
    {
        if (!ChangesLines)
        {
            return template;
        }

        var replacements = LinesOf(before).Zip(LinesOf(after)).ToDictionary();
        return string.Join('\n', template.Split('\n').Select(line => replacements.GetValueOrDefault(line.Trim(), line)));
    }

    /// <summary>Null unless the adapted template verifies the servers in a way that their new certificate may not pass.</summary>
    public PreflightCheck? Check(string template, PoolerConfig pooler)
    {
        var adapted = Adapt(template);
        var missing = ProductionTemplate.ServerVerification(after).Except(adapted.Split('\n', StringSplitOptions.TrimEntries));
        if (!ChangesVerification || !Verification().IsMatch(adapted) || !missing.Any())
        {
            return null;
        }

        return CertificateChecks.Failed(
            $"{pooler.TemplateFile} of pooler {pooler.Name} verifies the servers with settings that PgCluster cannot adapt",
            $"first write them as {string.Join(" and ", ProductionTemplate.ServerVerification(before))}");
    }

    private static string[] LinesOf(ClusterConfig config) =>
    [
        ProductionTemplate.ClientCa(config), ProductionTemplate.ClientCertificate(config), ProductionTemplate.ClientKey(config),
        .. ProductionTemplate.ServerVerification(config),
    ];

    [GeneratedRegex(@"(?m)^[ \t]*server_tls_sslmode[ \t]*=[ \t]*verify")]
    private static partial Regex Verification();
}
