namespace PgCluster.Hosts;

/// <summary>The login to an external etcd that an adoption has found on a host. A part that it does not have is empty.</summary>
/// <remarks>It is not a record, so that its text never shows the secrets.</remarks>
internal sealed class EtcdLogin(string authority, string certificate, string key, string user, string password)
{
    private const string Folder = "external-etcd";

    /// <summary>The content of each file, by its path in the cluster directory.</summary>
    public IEnumerable<(string Name, string Content)> Files
    {
        get
        {
            // All users of a host can read the certificate's file, so it must not have the key.
            var chain = string.Concat(PemText.CertificatesOf(certificate));
            (string Name, string Content)[] files =
                [("ca.pem", authority), ("client.pem", chain), ("client.key", PrivateKey), ("password", password)];
            return files.Where(file => file.Content.Length > 0).Select(file => ($"{Folder}/{file.Name}", file.Content));
        }
    }

    // Without a file of its own, the key is in that of the certificate.
    private string PrivateKey => key.Length > 0 ? key : certificate;

    public EtcdConfig ApplyTo(EtcdConfig etcd) => etcd with
    {
        CaFile = PathOf("ca.pem", authority),
        CertFile = PathOf("client.pem", certificate),
        KeyFile = PathOf("client.key", PrivateKey),
        User = user,
        PasswordFile = PathOf("password", password),
    };

    private static string PathOf(string name, string content) => content.Length > 0 ? $"{Folder}/{name}" : "";
}
