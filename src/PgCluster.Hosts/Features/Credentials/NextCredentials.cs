using PgCluster.Engine.Access;

namespace PgCluster.Hosts;

/// <summary>The CAs and passwords that are replacing those of a cluster directory. Their files record how far that has come.</summary>
/// <remarks>
/// The stages are: next-ca and next-pgpass exist while the new certificates are distributed. next-ca is then renamed to next-ca.accepted,
/// and its CAs are moved into place. next-pgpass is deleted last, when the passwords are changed.
/// </remarks>
internal sealed class NextCredentials(ClusterFolder folder, TimeProvider time)
{
    private readonly string _next = folder.In("next-ca");
    private readonly string _accepted = folder.In("next-ca.accepted");
    private readonly string _passwords = folder.In("next-pgpass");

    public ClusterAuthorities Authorities => AuthoritiesIn(_next);

    /// <summary>True while the hosts may have certificates of either CA.</summary>
    public bool AreCertificatesPending => Directory.Exists(_next) || Directory.Exists(_accepted);

    /// <summary>True until the replacement has ended. The hosts may have either set of passwords.</summary>
    public bool ArePasswordsPending => File.Exists(_passwords);

    /// <summary>True if a replacement is in progress, and every host already has its new certificates.</summary>
    public bool AreCertificatesDistributed => ArePasswordsPending && !Directory.Exists(_next);

    /// <summary>The certificates of the cluster's present and next CA. There are none if the directory was lost.</summary>
    public IReadOnlyList<string> KnownAuthorities
    {
        get
        {
            if (!folder.Authorities.Exist && !AreCertificatesDistributed)
            {
                return [];
            }

            ClusterAuthorities[] all = [folder.Authorities, Authorities, AuthoritiesIn(_accepted)];
            return [.. all.Select(authorities => authorities.Certificate(ClusterAuthorities.Cluster))];
        }
    }

    public string PasswordText => PrivateFiles.Read(_passwords);

    /// <summary>The roles with which the agents log in.</summary>
    public IEnumerable<string> Roles => new[] { folder.Config.Postgres.User, folder.Config.Postgres.ReplicationUser }.Distinct();

    /// <summary>
    /// Creates the new CAs, certificates and passwords, and keeps those of an interrupted run. The CAs are built in a temporary folder, so
    /// that next-ca never exists without both CAs and the cross certificate.
    /// </summary>
    public void Create()
    {
        if (!Directory.Exists(_next))
        {
            var draft = AuthoritiesIn(_next + ".draft");
            PrivateFiles.DeleteDirectory(_next + ".draft");
            draft.Renew(folder.Config);
            if (folder.Authorities.Exist)
            {
                draft.CrossSign(folder.Authorities);
            }

            Directory.Move(_next + ".draft", _next);
        }

        Authorities.Renew(folder.Config);
        if (!ArePasswordsPending)
        {
            PrivateFiles.Write(_passwords, ClusterFolder.NewPasswords(Roles.Append(ProbeRole.Name)));
        }
    }

    /// <summary>Replaces the directory's CAs, after every host has received its new certificates.</summary>
    public void AcceptAuthorities()
    {
        if (Directory.Exists(_next))
        {
            Directory.Move(_next, _accepted);
        }

        foreach (var (authority, _) in folder.Authorities.All.Where(a => Directory.Exists(Path.Combine(_accepted, a.Authority))))
        {
            PrivateFiles.DeleteDirectory(folder.In(authority));
            Directory.Move(Path.Combine(_accepted, authority), folder.In(authority));
        }

        PrivateFiles.DeleteDirectory(_accepted);
        folder.RenewCertificates();
    }

    public void Finish() => DurableFile.Delete(_passwords);

    private ClusterAuthorities AuthoritiesIn(string path) => new(path, () => folder.Config.Ownership.OwnsEtcd, time);
}
