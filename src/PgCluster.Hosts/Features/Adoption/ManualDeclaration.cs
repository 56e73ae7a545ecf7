namespace PgCluster.Hosts;

/// <summary>The cluster directory for a cluster that was built by hand: its configuration with the owners and the usual paths.</summary>
/// <param name="primary">The survey of the primary's host, with the content of its files.</param>
internal sealed class ManualDeclaration(ManualCluster found, HostSurvey primary)
{
    private const string OwnAuthority = $"{HostTexts.Folder}/tls/ca.pem";
    private const string OwnCertificate = $"{HostTexts.Folder}/tls/host.pem";

    private ClusterConfig Present => found.Config;

    public ConfigTables Tables => ConfigTables.Parse(found.Document.Text, HostTexts.ConfigFile).With(ConfigTables.Between(Present, Wanted));

    /// <summary>The content of the directory's files besides its certificates, by their relative paths.</summary>
    public IEnumerable<(string Name, string Content)> Files
    {
        get
        {
            yield return ("pgpass", primary.ContentOf(Present.Postgres.PasswordFile));
            foreach (var file in found.HasOurEtcd ? [] : Login.Files)
            {
                yield return file;
            }

            string[] replaced =
            [
                Present.Tls.CaFile, Present.Tls.CertFile, Present.Tls.KeyFile, Present.Postgres.PasswordFile,
                .. ExternalStore.FilesOf(Present.Etcd).Select(one => one.File),
            ];
            foreach (var file in found.Primary.Roles.Files.Select(file => file.Path).Except(replaced).Where(IsInFolder))
            {
                yield return (Relative(file), primary.ContentOf(file));
            }
        }
    }

    private EtcdLogin Login
    {
        get
        {
            var etcd = Present.Etcd;
            return new(
                primary.ContentOf(etcd.CaFile), primary.ContentOf(etcd.CertFile), primary.ContentOf(etcd.KeyFile), etcd.User,
                primary.ContentOf(etcd.PasswordFile));
        }
    }

    private ClusterConfig Wanted => Present with
    {
        Ownership = new()
        {
            Etcd = found.HasOurEtcd ? Owner.Pgcluster : Owner.External,
            Poolers = found.HasOurPoolers ? Present.Ownership.Poolers : Owner.External,
        },
        Etcd = found.HasOurEtcd
            ? Present.Etcd with { CaFile = "etcd/ca.pem", CertFile = "etcd/host.pem", KeyFile = "etcd/host.key" }
            : Login.ApplyTo(Present.Etcd),
        Tls = Present.Tls with
        {
            CaFile = "tls/ca.pem",
            CertFile = "tls/host.pem",
            KeyFile = "tls/host.key",
            Operators = Present.Tls.Operators.Count > 0 ? Present.Tls.Operators : [ClusterBlueprint.Operator],
            DataLossOperators = Present.Tls.Operators.Count > 0 ? Present.Tls.DataLossOperators : [ClusterBlueprint.Operator],
        },
        Certificate = Present.Certificate with { CaFile = Relative(Present.Certificate.CaFile) },
        Postgres = Present.Postgres with { PasswordFile = "pgpass", CaFile = Relative(Present.Postgres.CaFile) },
    };

    public IEnumerable<PreflightCheck> Check()
    {
        if (primary.ContentOf(Present.Postgres.PasswordFile).Length == 0)
        {
            yield return new("ManualCluster", CheckStatus.Failed, "the agents have no passwords in postgres.password_file",
                "set that option on every host, because a new host needs those passwords", Reason.InvalidConfiguration);
        }

        // The adoption replaces both of these files. A server whose certificate is only one half of that pair would be rejected.
        var presentsOwn = primary.ServerCertificateFile == OwnCertificate;
        if (Present.ServerCaFile.Length > 0 && presentsOwn != (Present.ServerCaFile == OwnAuthority))
        {
            yield return CertificateChecks.Failed(
                $"the servers present {primary.ServerCertificateFile} and are verified with {Present.ServerCaFile}, "
                    + "of which the adoption would replace only one",
                $"keep the servers' certificate and its CA outside {HostTexts.Folder}/tls, and name them in [certificate]");
        }

        yield return new("OtherCredentials", CheckStatus.Warning,
            "the hosts get certificates of a new CA, so operators, monitoring and load balancers with the old ones lose their access",
            "give load balancers nodes.status first, and the others a new credential with Export-PgClusterCredential");
        if (!found.HasOurEtcd)
        {
            yield return new(ExternalStore.CheckName, CheckStatus.Warning,
                $"etcd is recorded as external, and every host will use the login of {found.Primary.Roles.Name}",
                "keep maintaining etcd with its own tools");
        }
    }

    private static bool IsInFolder(string file) => file.StartsWith(HostTexts.Folder + "/", StringComparison.Ordinal);

    private static string Relative(string file) => IsInFolder(file) ? file[(HostTexts.Folder.Length + 1)..] : file;
}
