using System.Text.RegularExpressions;
using PgCluster.Adapters.Process;

namespace PgCluster.Adapters.Certificates;

/// <summary>
/// The copy of the external certificate that PostgreSQL and PgBouncer read. Both load their files at every reload, whatever its reason.
/// Only a verified certificate is copied, so a wrong or half-replaced file of another tool never reaches a client.
/// </summary>
internal static partial class AcceptedCertificate
{
    private const UnixFileMode Private = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    /// <summary>The chain and its key in one file, so that a single rename replaces both.</summary>
    public static string TextOf(string chain, string key)
    {
        var blocks = CertificateBlock().Matches(chain).Concat(KeyBlock().Matches(key).Take(1));
        return string.Concat(blocks.Select(block => block.Value.ReplaceLineEndings("\n") + "\n"));
    }

    /// <summary>Why an application or a pooler would reject a certificate on this host; null if both accept it.</summary>
    /// <param name="host">The name of its node or pooler.</param>
    public static string? FindFault(ClusterConfig config, string host, ExternalCertificate certificate, DateTimeOffset now)
    {
        List<string> names = [.. config.Certificate.NamesOf(host)];
        if (config.NeedsCertifiedAddress && config.Nodes.FirstOrDefault(node => node.Name == host) is { } self)
        {
            names.Add(self.Host);
        }

        return certificate.FindFault(names, now);
    }

    /// <summary>Copies the configured files if they have changed and are valid.</summary>
    /// <param name="host">The name of this host's node or pooler.</param>
    /// <param name="copy">The path of the copy. A host that lacks its directory keeps none, and its files are only verified.</param>
    /// <returns>Why the files were not accepted; null if they were.</returns>
    public static string? Refresh(ClusterConfig config, string host, string copy, DateTimeOffset now)
    {
        var files = config.Certificate;
        try
        {
            // An update replaces the configured files before the copy. Reading in the opposite order never undoes it.
            var present = DurableFile.ReadOrEmpty(copy);
            var chain = ConfiguredFile.ReadAllText(files.CertFile);
            var key = ConfiguredFile.ReadAllText(files.KeyFile);
            var wanted = TextOf(chain, key);
            if (present.Length > 0 && wanted == present)
            {
                return null;
            }

            var fault = FindFault(config, host, new(chain, ConfiguredFile.ReadAllText(files.CaFile)) { Key = key }, now);
            if (fault is null && Directory.Exists(Path.GetDirectoryName(copy)))
            {
                Write(copy, wanted);
            }

            return fault;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return e.Message;
        }
    }

    // The agent and the proxy of a host can write at the same moment, so each prepares a file of its own.
    private static void Write(string copy, string text)
    {
        var prepared = FormattableString.Invariant($"{copy}.{Environment.ProcessId}");
        DurableFile.Write(prepared, text, Private);
        File.Move(prepared, copy, overwrite: true);
        DurableFile.SyncParent(copy);
    }

    [GeneratedRegex("-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----")]
    private static partial Regex CertificateBlock();

    [GeneratedRegex("-----BEGIN [A-Z ]*PRIVATE KEY-----[^-]*-----END [A-Z ]*PRIVATE KEY-----")]
    private static partial Regex KeyBlock();
}
