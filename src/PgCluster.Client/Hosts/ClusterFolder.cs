using System.Security.Cryptography;
using System.Text;
using PgCluster.Adapters.Process;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Rules;

namespace PgCluster.Client.Hosts;

/// <summary>The workstation's folder of a cluster: its configuration, passwords and both CAs. What exists in it is kept.</summary>
internal sealed class ClusterFolder(string path, TimeProvider time)
{
    private const UnixFileMode Private = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    private static readonly TimeSpan CertificateLifetime = TimeSpan.FromDays(CertificateFolder.DefaultDays);
    private static readonly string[] CertificateFiles = ["ca.pem", "host.key", "host.pem"];

    // etcd has a CA of its own: a certificate for monitoring must not open it.
    private static readonly (string Authority, string Use)[] Authorities = [("cluster-ca", "tls"), ("etcd-ca", "etcd")];

    public string Path => path;

    public string ConfigFile => In("cluster.toml");

    public string PasswordFile => In("pgpass");

    public string CaFile => In("tls", "ca.pem");

    public bool HasConfig => File.Exists(ConfigFile);

    public bool HasAuthorities => Authorities.All(a => File.Exists(In(a.Authority, "ca.key")));

    /// <summary>The SHA-256 of the cluster's CA; null before it exists.</summary>
    public string? Authority =>
        In(Authorities[0].Authority, "ca.pem") is var file && File.Exists(file)
            ? Convert.ToHexStringLower(SHA256.HashData(File.ReadAllBytes(file)))
            : null;

    private string TargetsFile => In("ssh-targets");

    public ClusterConfig LoadConfig() => ClusterConfiguration.Load(ConfigFile, null).Config;

    public void Create(ClusterBlueprint blueprint, IEnumerable<SshTarget> targets)
    {
        _ = OperatingSystem.IsWindows()
            ? Directory.CreateDirectory(path)
            : Directory.CreateDirectory(path, Private | UnixFileMode.UserExecute);
        WriteIfMissing(
            PasswordFile, string.Concat(blueprint.Roles.Select(role => $"*:*:*:{role}:{RandomNumberGenerator.GetHexString(32)}\n")));
        WriteIfMissing(ConfigFile, blueprint.ToToml());
        Remember(targets);
        IssueCertificates();
        foreach (var (authority, use) in Authorities)
        {
            Directory.CreateDirectory(In(use));
            Array.ForEach(
                CertificateFiles, file => WriteIfMissing(In(use, file), File.ReadAllText(In(authority, ClusterBlueprint.Operator, file))));
        }
    }

    public void AddNode(PlannedNode node, SshTarget target)
    {
        if (LoadConfig().Nodes.All(known => known.Name != node.Name))
        {
            DurableFile.Write(ConfigFile, File.ReadAllText(ConfigFile).TrimEnd() + "\n" + node.ToToml(), Private);
        }

        Remember([target]);
        IssueCertificates();
    }

    /// <summary>How a node was reached when it was set up; null when that is not recorded.</summary>
    public SshTarget? TargetOf(string node) => ReadTargets().FirstOrDefault(target => target.Name == node);

    public string PasswordOf(string role) =>
        Core.Postgres.PasswordFile.Logins(File.ReadLines(PasswordFile)).FirstOrDefault(login => login.User == role).Password
        ?? throw new PgClusterException(
            Reason.InvalidConfiguration, $"{PasswordFile} has no password for {role}; add a line *:*:*:{role}:PASSWORD");

    /// <summary>The content of a node's /etc/pgcluster. The cluster's CA is first: a later run recognizes the host by it.</summary>
    public IEnumerable<(string Name, string Content, bool IsSecret)> FilesOf(string node) =>
    [
        .. Authorities.SelectMany(
            a => CertificateFiles.Select(file => ($"{a.Use}/{file}", Read(In(a.Authority, node, file)), file == "host.key"))),
        ("pgpass", Read(PasswordFile).ReplaceLineEndings("\n"), true),
        ("cluster.toml", Read(ConfigFile), false),
    ];

    private void IssueCertificates()
    {
        foreach (var (authority, _) in Authorities)
        {
            var certificates = new CertificateFolder(ConfigFile, In(authority), time);
            certificates.Issue(certificates.Holders([]), CertificateLifetime, renew: false);
        }
    }

    private void Remember(IEnumerable<SshTarget> targets) =>
        DurableFile.Write(TargetsFile, string.Concat(targets.Concat(ReadTargets()).DistinctBy(t => t.Name).Select(t => $"{t}\n")), Private);

    private SshTarget[] ReadTargets() =>
        File.Exists(TargetsFile) ? [.. File.ReadLines(TargetsFile).Where(line => line.Trim().Length > 0).Select(SshTarget.Parse)] : [];

    private string In(params string[] parts) => System.IO.Path.Combine([path, .. parts]);

    private static string Read(string file) => File.ReadAllText(file, Encoding.UTF8);

    private static void WriteIfMissing(string file, string content)
    {
        if (!File.Exists(file))
        {
            DurableFile.Write(file, content, Private);
        }
    }
}
