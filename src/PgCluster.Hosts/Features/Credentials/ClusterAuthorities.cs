using System.Security.Cryptography.X509Certificates;
using PgCluster.Adapters.Certificates;

namespace PgCluster.Hosts;

/// <summary>
/// Issues and reads the certificates of a cluster's CAs: one for etcd, unless that is external, and one for all other connections.
/// </summary>
/// <remarks>
/// Each CA has a folder in the directory, with a subfolder for each <i>holder</i>: a host, an operator or another user of a certificate. A
/// certificate is <i>due</i> if it must be issued again; see <see cref="IsDue"/>.
/// </remarks>
/// <param name="ownsEtcd">Reads ownership.etcd.</param>
internal sealed class ClusterAuthorities(string path, Func<bool> ownsEtcd, TimeProvider time)
{
    public const string Cluster = "cluster-ca";
    public const string Etcd = "etcd-ca";

    /// <summary>
    /// The file with each CA as signed by its predecessor. The hosts present these certificates to applications that still trust an old CA.
    /// </summary>
    private const string CrossFile = "ca.cross.pem";

    // Java accepts at most five intermediate certificates.
    private const int MaxCrossCertificates = 4;

    private static readonly TimeSpan Lifetime = TimeSpan.FromDays(CertificateFolder.DefaultDays);
    private static readonly TimeSpan RenewalPeriod = TimeSpan.FromDays(90);
    private static readonly string[] FileNames = ["ca.pem", "host.key", "host.pem"];

    /// <summary>Each CA with the folder in which a holder keeps its files. The cluster's CA is first: it identifies a host.</summary>
    public IReadOnlyList<(string Authority, string Use)> All =>
        ownsEtcd() ? [(Cluster, "tls"), (Etcd, "etcd")] : [(Cluster, "tls")];

    public bool Exist => HasKey(Cluster) && (HasKey(Etcd) || !ownsEtcd());

    public bool ExpireSoon => All.Any(a => PemText.Read(Certificate(a.Authority))?.ExpiresAt < time.GetUtcNow() + RenewalPeriod);

    /// <summary>The folder with the certificate of etcd's administrator.</summary>
    public string RootFolder => Path.Combine(path, Etcd, StoreAccess.Root);

    /// <summary>The holders that are neither a member of etcd nor its administrator.</summary>
    public IEnumerable<string> EtcdClients => !HasKey(Etcd) ? [] : Directory.GetDirectories(Path.Combine(path, Etcd))
        .Select(folder => PemText.Read(PrivateFiles.Read(folder, "host.pem"))?.Names[0]).OfType<string>().Except(StoreAccess.Reserved);

    // The cross certificates, newest first, up to the first that expires soon. That one would fail the check of the whole chain.
    private string CrossCertificates => string.Concat(PemText.Split(PrivateFiles.Read(path, Cluster, CrossFile))
        .TakeWhile(certificate => PemText.Read(certificate)?.ExpiresAt > time.GetUtcNow() + RenewalPeriod));

    public string Certificate(string authority) => PrivateFiles.Read(path, authority, "ca.pem");

    /// <summary>The names of the holders that have a due certificate from either CA.</summary>
    public IReadOnlyList<string> Due(ClusterConfig config) =>
        [.. All.SelectMany(a => Due(config, a.Authority)).Select(h => h.Name).Distinct()];

    /// <summary>Issues the certificates that are due, with new CAs if there are none.</summary>
    public void Renew(ClusterConfig config)
    {
        foreach (var (authority, _) in All)
        {
            FolderOf(config, authority).Issue([.. Due(config, authority)], Lifetime, renew: true);
        }
    }

    /// <summary>The configured holder with this name, or else a new reader.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.InvalidArgument"/>: a reader cannot have that name.</exception>
    public CertificateHolder HolderOf(ClusterConfig config, string name)
    {
        if (FolderOf(config, Cluster).Holders([]).FirstOrDefault(holder => holder.Name == name) is { } configured)
        {
            return configured;
        }

        // Holders lists the given readers after the configured holders.
        return FolderOf(config, Cluster).Holders([name])[^1];
    }

    /// <summary>Issues a holder's certificates from both CAs, where they are due. Returns when the first of them expires.</summary>
    public DateTimeOffset Issue(ClusterConfig config, CertificateHolder holder) =>
        All.Min(a => FolderOf(config, a.Authority).Issue([holder], Lifetime, IsDue(a.Authority, holder))[0].ExpiresAt);

    /// <summary>Lets the previous CA sign this cluster CA, and stores the result before the previous cross certificates.</summary>
    public void CrossSign(ClusterAuthorities previous)
    {
        using var signer = previous.OpenClusterCa();
        using var own = X509Certificate2.CreateFromPem(Certificate(Cluster));
        var chain = PemText.Split(signer.CrossSign(own) + previous.CrossCertificates).Take(MaxCrossCertificates);
        PrivateFiles.Write(Path.Combine(path, Cluster, CrossFile), string.Concat(chain));
    }

    /// <summary>Deletes the certificates and keys of a host and of its etcd member.</summary>
    public void Forget(string host)
    {
        foreach (var (authority, _) in All)
        {
            PrivateFiles.DeleteDirectory(Path.Combine(path, authority, host));
            PrivateFiles.DeleteDirectory(Path.Combine(path, authority, MemberHolderOf(host)));
        }
    }

    /// <summary>The files of a holder below a directory. Those that are not issued yet are omitted.</summary>
    public IEnumerable<FileCopy> FilesOf(string holder, string directory) =>
        All.SelectMany(a => Files(a.Authority, holder, $"{directory}/{a.Use}"));

    /// <summary>A host's files. Its TLS certificate is followed by the cross certificates.</summary>
    public IEnumerable<FileCopy> FilesOf(HostRoles host) =>
    [
        .. FilesOf(host.Name, HostTexts.Folder).Select(file => file.Path.EndsWith("/tls/host.pem", StringComparison.Ordinal)
            ? file with { Content = file.Content + CrossCertificates }
            : file),
        .. host.NeedsEtcd ? MemberFilesOf(host.Name) : [],
    ];

    /// <summary>
    /// The files of a host's etcd member. The certificate and the key appear under both names; see <see cref="EtcdSettings.MemberFiles"/>.
    /// </summary>
    private IEnumerable<FileCopy> MemberFilesOf(string host)
    {
        return Files(Etcd, MemberHolderOf(host), EtcdSettings.Folder).SelectMany(file => new[] { file, UnderMemberName(file) }).Distinct();

        static FileCopy UnderMemberName(FileCopy file) =>
            file with { Path = file.Path.Replace(EtcdSettings.HostFiles, EtcdSettings.MemberFiles, StringComparison.Ordinal) };
    }

    private IEnumerable<FileCopy> Files(string authority, string holder, string directory) =>
        from name in FileNames
        let content = name == "ca.pem" ? Certificate(authority) : PrivateFiles.Read(path, authority, holder, name)
        where content.Length > 0
        select new FileCopy($"{directory}/{name}", content, name == "host.key");

    private IEnumerable<CertificateHolder> Due(ClusterConfig config, string authority)
    {
        // Only etcd's CA has these holders: the administrator, and each member.
        CertificateHolder[] ofEtcd =
        [
            new(StoreAccess.Root, "", []),
            .. HostRoles.All(config).Where(host => host.NeedsEtcd).Select(
                host => new CertificateHolder(MemberHolderOf(host.Name), "", [host.Address]) { Subject = EtcdSettings.MemberSubject }),
        ];
        return FolderOf(config, authority).Holders([]).Concat(authority == Etcd ? ofEtcd : []).Where(holder => IsDue(authority, holder));
    }

    /// <summary>
    /// True if the holder's certificate is missing, does not match its key, lacks one of the holder's addresses, or expires soon and can be
    /// extended.
    /// </summary>
    private bool IsDue(string authority, CertificateHolder holder)
    {
        var certificate = PrivateFiles.Read(path, authority, holder.Name, "host.pem");
        var key = PrivateFiles.Read(path, authority, holder.Name, "host.key");
        if (PemText.Read(certificate, key) is not var (names, expiresAt))
        {
            return true;
        }

        // A new certificate cannot outlast its CA.
        var canBeExtended = expiresAt < PemText.Read(Certificate(authority))?.ExpiresAt;
        var expiresSoon = expiresAt < time.GetUtcNow() + RenewalPeriod;
        var lacksName = holder.Hosts.Except(names, StringComparer.OrdinalIgnoreCase).Any();
        return lacksName || (expiresSoon && canBeExtended);
    }

    private bool HasKey(string authority) => File.Exists(Path.Combine(path, authority, "ca.key"));

    private CertificateAuthority OpenClusterCa() =>
        new(time, X509Certificate2.CreateFromPem(Certificate(Cluster), PrivateFiles.Read(path, Cluster, "ca.key")));

    /// <summary>etcd's certificates get no DNS names, so that a change of those names leaves them as they are.</summary>
    private CertificateFolder FolderOf(ClusterConfig config, string authority) =>
        new(authority == Etcd ? config with { Certificate = new() } : config, Path.Combine(path, authority), time);

    private static string MemberHolderOf(string host) => $"{EtcdSettings.MemberSubject}@{host}";
}
