namespace PgCluster.Hosts;

/// <summary>
/// What an update must do so that the servers present the declared certificate. The poolers and the standbys verify the servers, so every
/// host trusts the CAs of both the old and the new certificate until all servers have changed.
/// </summary>
/// <remarks>
/// <code>
/// to an external certificate     configure the hosts, with both CAs; set ssl_cert_file; send only the new CA
/// to another external one        send both CAs; configure the hosts; set ssl_cert_file if its path has changed; send only the new CA
/// back to the cluster's own      send both CAs; set ssl_cert_file; configure the hosts
/// </code>
/// Each stage follows from the surveys, so a repeated update continues where the first has stopped.
/// </remarks>
internal sealed class CertificateChange(ClusterFolder folder, HostFleet fleet)
{
    private ClusterConfig Config => folder.Config;

    /// <summary>True if a running server does not present the external certificate yet.</summary>
    public bool BeginsExternal => Config.Certificate.IsExternal && Servers.Any(host => host.Survey.ServerCertificateFile != AcceptedFile);

    /// <summary>True if a running server still presents an external certificate that the directory no longer declares.</summary>
    public bool EndsExternal => !Config.Certificate.IsExternal && Servers.Any(PresentsExternal);

    /// <summary>True if a host has an external certificate, and does not trust every CA of the declared one yet.</summary>
    public bool ReplacesExternal => Config.Certificate.IsExternal && fleet.Hosts.Exists(HasOtherExternal);

    /// <summary>True if applications need another CA afterwards. A mere change of the files' paths keeps the CA.</summary>
    public bool ChangesAuthority =>
        EndsExternal || (BeginsExternal && (ReplacesExternal || Servers.Any(host => PresentOn(host) is not { IsExternal: true })));

    /// <summary>The settings of PostgreSQL. Null returns an adopted server to the certificate in its own files.</summary>
    public Dictionary<string, string?> Settings
    {
        get
        {
            var certificate = Config.Certificate.IsExternal ? AcceptedFile : folder.OnHosts(Config.Tls.CertFile);
            var key = Config.Certificate.IsExternal ? AcceptedFile : folder.OnHosts(Config.Tls.KeyFile);
            var isDeclared = Config.Certificate.IsExternal || Config.Postgres.CaFile.Length > 0;
            return new()
            {
                ["ssl"] = isDeclared ? "on" : null,
                ["ssl_cert_file"] = isDeclared ? certificate : null,
                ["ssl_key_file"] = isDeclared ? key : null,
            };
        }
    }

    private string AcceptedFile => (Config.Certificate with { CertFile = folder.OnHosts(Config.Certificate.CertFile) }).AcceptedFile;

    private IEnumerable<ManagedHost> Servers => fleet.Nodes.Where(host => host.Survey.Servers.Count > 0);

    /// <summary>Refuses an excluded host, which would lack the files that the cluster's settings name.</summary>
    public PreflightCheck? FindExcluded()
    {
        if (fleet.Excluded.Count == 0 || !(BeginsExternal || EndsExternal))
        {
            return null;
        }

        return CertificateChecks.Failed(
            $"the servers would change their certificate files without {string.Join(", ", fleet.Excluded)}",
            "undo the edit of [certificate] until every host is back");
    }

    /// <summary>Refuses another operation while only an update can apply the directory safely.</summary>
    public PreflightCheck? FindPending() => BeginsExternal || EndsExternal || ReplacesExternal
        ? CertificateChecks.Failed("the hosts do not have the certificate that [certificate] declares", "run Update-PgCluster first")
        : null;

    /// <summary>The CAs that a host trusts now, with those that it is about to need. Empty if it has no external certificate.</summary>
    public IReadOnlyList<FileCopy> WidenedTrustOf(ManagedHost host)
    {
        if (PresentOn(host) is not { IsExternal: true } present)
        {
            return [];
        }

        return [new(present.CaFile, TransitionalAuthorities(), IsSecret: false)];
    }

    /// <summary>Every CA that has signed a certificate of the servers, before or after the change.</summary>
    public string TransitionalAuthorities()
    {
        string[] bundles =
        [
            folder.ContentOf(Config.Certificate.CaFile), folder.Authorities.Certificate(ClusterAuthorities.Cluster),
            .. fleet.Hosts.Select(host => host.Survey.ExternalAuthorities),
        ];
        return bundles.SelectMany(PemText.CertificatesOf).Aggregate("", PemText.Union).TrimStart();
    }

    private static CertificateConfig? PresentOn(ManagedHost host) => HostRoles.Parse(host.Survey.ConfigText, host.Name)?.Config.Certificate;

    private static bool PresentsExternal(ManagedHost host) =>
        PresentOn(host) is { IsExternal: true } present && host.Survey.ServerCertificateFile == present.AcceptedFile;

    private bool HasOtherExternal(ManagedHost host)
    {
        if (PresentOn(host) is not { IsExternal: true })
        {
            return false;
        }

        var trusted = host.Survey.ExternalAuthorities;
        return !PemText.CertificatesOf(folder.ContentOf(Config.Certificate.CaFile)).All(authority => PemText.Contains(trusted, authority));
    }
}
