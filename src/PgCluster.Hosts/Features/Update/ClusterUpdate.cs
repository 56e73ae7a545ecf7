using PgCluster.Engine.Access;
using PgCluster.Engine.Features.Sites;

namespace PgCluster.Hosts;

/// <summary>
/// The operation of Update-PgCluster. It renews the certificates that are due, and makes the hosts and etcd's users match the cluster
/// directory. The plan comes from a dry run on each host, and has steps only for the differences.
/// </summary>
internal class ClusterUpdate(HostRequest request, TimeProvider time) : HostOperation(request, time)
{
    // The results of the dry run on each host, by its name. Each array has three: for the Install and Configure orders of
    // HostFleet.UpdateOf, and for the restart of etcd.
    private Dictionary<string, HostResult[]> _previews = [];
    private IReadOnlyList<string> _outdatedUsers = [];
    private bool _areRolesEnforced;
    private bool _startsArchiving;
    private bool _needsBackup;

    /// <summary>A file to apply to the cluster directory first; null for none.</summary>
    public PreparedFile? Prepared { get; init; }

    /// <summary>True if any host has an expired certificate.</summary>
    protected bool HasExpired => Fleet.Hosts.Exists(Fleet.HasExpiredCertificate);

    /// <summary>True if the other members are too few for a quorum while one member restarts.</summary>
    protected bool IsQuorumFragile =>
        !Store.IsExternal && Store.Members.Keys.Except(Fleet.Excluded).Count() - 1 <= Store.Members.Count / 2;

    private IReadOnlyList<string> DueCertificates => field ??= Folder.Authorities.Due(Folder.Config);

    public override async Task<OperationPlan> PlanAsync(CancellationToken cancellationToken)
    {
        if (DraftPreparedFile() && CheckDirectory() && Pass(await Fleet.AddAllAsync([], cancellationToken)) && PlanExternalCertificate())
        {
            await InspectAsync(cancellationToken);
            Pass(SiteCheckup.FindUnknownSites(Folder.Config));
            Pass(CheckCredentials());
        }

        return CreatePlan(OperationKinds.UpdateHosts, null, () =>
        {
            AddCertificateSteps();
            AddStepsBeforeHosts();
            AddHostSteps(everyHost: false);
            AddStepsAfterHosts();
            AddVerify();
        });
    }

    /// <summary>Finds the differences between the directory and the cluster.</summary>
    protected async Task InspectAsync(CancellationToken cancellationToken)
    {
        try
        {
            if (Folder.Authorities.Exist)
            {
                await InspectClusterAsync(cancellationToken);
            }
        }
        catch (PgClusterException e) when (MayLackCertificates())
        {
            // The first steps need only ssh, and install valid certificates.
            Pass(new PreflightCheck("StoreQuorum", CheckStatus.Warning,
                $"the members, suspensions and backups were not checked, and stopped services are started: {e.Message}",
                "run Update-PgCluster again afterwards"));
        }

        CheckMovedDatabase();
        DraftLimits(observers: []);
        Folder.DraftProbePassword();
        await DraftPassphraseAsync(cancellationToken);
        if (Pass(RepositoryChecks.Shared(Folder.Config.Backup, [.. Fleet.Nodes.Select(node => node.Survey)])))
        {
            _previews = await Fleet.PreviewAsync(name => [.. Fleet.UpdateOf(name), RestartOf(name)], cancellationToken);
            Pass(_previews.Values.SelectMany(results => results).SelectMany(result => result.Checks));
            if (Fleet.Names.Any(RestartsEtcd))
            {
                Pass(CheckEtcdRestart());
            }
        }
    }

    protected PreflightCheck? CheckEtcdRestart()
    {
        if (!IsQuorumFragile)
        {
            return null;
        }

        return new("StoreQuorum", CheckStatus.Warning, "etcd has no quorum while a member restarts, which can interrupt writes",
            "if you can, first give etcd three running members");
    }

    /// <param name="everyHost">True if earlier steps change what the hosts need.</param>
    protected void AddHostSteps(bool everyHost)
    {
        // The users are updated before the reloads, because a daemon or this workstation may need a new one.
        if (Store.ManagesUsers && (everyHost || !_areRolesEnforced || _outdatedUsers.Count > 0))
        {
            var users = string.Join(", ", _outdatedUsers.DefaultIfEmpty("each certificate"));
            Add("roles", $"give {users} the declared role in etcd", token => Store.UpdateUsersAsync(enforces: false, token));
        }

        foreach (var host in Fleet.Hosts)
        {
            var withoutEtcdRestart = _previews[host.Name][..^1];
            var changes = string.Join("; ", host.PackageChange.Union(withoutEtcdRestart.SelectMany(result => result.Changes)));
            if (changes.Length > 0 || everyHost || DueCertificates.Contains(host.Name))
            {
                AddOn([host.Name], "update", changes.Length > 0 ? changes : "copy the files, and reload the services",
                    token => host.RunAsync(Fleet.UpdateOf(host.Name), token));
            }
        }

        foreach (var name in Fleet.Names.Intersect(Store.Members.Keys).Where(name => everyHost || RestartsEtcd(name)))
        {
            AddOn([name], "etcd", "restart etcd",
                token => Fleet[name].RunAsync([RestartOf(name) with { IsUrgent = IsQuorumFragile }], token));
        }

        if (Store.ManagesUsers && !_areRolesEnforced)
        {
            Add("enforce", "enable the authentication of etcd", token => Store.UpdateUsersAsync(enforces: true, token));
        }

        // Agents of an older version do not report what the databases need, so it is read again after their upgrade.
        if (Fleet.Needs is null)
        {
            Add("extensions", "install the locales and extension packages that are in use", async token =>
            {
                Fleet.Needs = await Tasks.ReadNeedsAsync(token);
                await Fleet.InstallNeedsAsync(token);
            });
        }

        if (_startsArchiving)
        {
            Add("archive", "set archive_timeout, and restart the servers with archive_mode", Tasks.EnableArchivingAsync);
        }

        if (_needsBackup)
        {
            Add("backup", "take the first backup", Tasks.BackUpAsync, UnlimitedTimeout);
        }
    }

    /// <summary>True if certificates that this update is about to renew can explain why the cluster could not be read.</summary>
    private bool MayLackCertificates()
    {
        if (DueCertificates.Contains(Folder.Operator) || !Folder.HasOwnCertificates || Fleet.Next.ArePasswordsPending)
        {
            return true;
        }

        var isRootDue = DueCertificates.Contains(StoreAccess.Root) && Directory.Exists(Folder.Authorities.RootFolder);
        return isRootDue || Folder.Authorities.ExpireSoon || HasExpired;
    }

    /// <summary>False if the external certificate cannot be used. See <see cref="CertificateChange"/>.</summary>
    private bool PlanExternalCertificate()
    {
        if (Certificates.BeginsExternal || Certificates.ReplacesExternal)
        {
            Fleet.TransitionalAuthorities = Certificates.TransitionalAuthorities();
        }

        if (Certificates.ChangesAuthority)
        {
            Pass(new PreflightCheck("OtherCredentials", CheckStatus.Warning,
                "applications and exported credentials that trust only the present certificate's CA cannot open new connections",
                "first give the applications a file with both CAs, and export the credentials again afterwards"));
        }

        return Pass(Certificates.FindExcluded()) && CheckCertificates(Fleet.Hosts);
    }

    private void AddStepsBeforeHosts()
    {
        if (Fleet.TransitionalAuthorities is not null || Certificates.EndsExternal)
        {
            // The order uses the host's present configuration, which names the file that is in use.
            AddEach("trust", "trust the CAs of the old and the new certificate",
                Fleet.Hosts.FindAll(host => Certificates.WidenedTrustOf(host).Count > 0),
                name => new(HostTask.Credentials, name, Config: null) { Files = Certificates.WidenedTrustOf(Fleet[name]) });
        }

        if (Certificates.EndsExternal)
        {
            Add("present", "let the servers present their own certificates", token => Tasks.SetAsync(Certificates.Settings, token));
        }
    }

    private void AddStepsAfterHosts()
    {
        if (Certificates.BeginsExternal)
        {
            Add("present", "let the servers present the external certificate", token => Tasks.SetAsync(Certificates.Settings, token));
        }

        if (Fleet.TransitionalAuthorities is not null)
        {
            AddOn(Fleet.Names, "distrust", "trust only the CA of the new certificate", async token =>
            {
                Fleet.TransitionalAuthorities = null;
                foreach (var host in Fleet.Hosts)
                {
                    await host.RunAsync(Fleet.UpdateOf(host.Name), token);
                }
            });
        }
    }

    /// <summary>False if the file has a change that cannot be applied.</summary>
    private bool DraftPreparedFile()
    {
        if (Prepared is null)
        {
            return true;
        }

        var document = Prepared.ApplyTo(Folder);
        if (!Pass(PreparedChecks.OfChange(Folder.Config, document.Config)))
        {
            return false;
        }

        Folder.Document = document;
        Prepared.DraftFiles(Folder, document.Config);
        return Pass(Prepared.OutdatedFiles);
    }

    private void AddCertificateSteps()
    {
        List<string> changes = [.. Folder.Unsaved.Select(file => $"write {file}")];
        if (DueCertificates.Count > 0)
        {
            changes.Add($"issue certificates for {string.Join(", ", DueCertificates)}");
        }

        if (!Folder.HasOwnCertificates)
        {
            changes.Add($"use the certificates of {Folder.Operator}");
        }

        if (changes.Count > 0)
        {
            AddSave(string.Join("; ", changes));
        }

        // A daemon can be reloaded only while etcd works, which may need new certificates on all hosts.
        AddEach("certificates", "copy the certificates, and reload PostgreSQL and PgBouncer", Fleet.Hosts.FindAll(NeedsCertificates),
            name => Fleet.Order(HostTask.Credentials, name));
    }

    /// <summary>
    /// True if one of the host's certificates has expired or is due. Its member's certificate is listed as etcd-member@HOST.
    /// </summary>
    private bool NeedsCertificates(ManagedHost host) =>
        Fleet.HasExpiredCertificate(host) || DueCertificates.Any(holder => holder.Split('@')[^1] == host.Name);

    /// <summary>True if the dry run has found that the host's etcd needs a restart. That is the last of its results.</summary>
    private bool RestartsEtcd(string host) => _previews[host][^1].Changes.Count > 0;

    private PreflightCheck? CheckCredentials()
    {
        if (!Folder.Authorities.ExpireSoon && !Fleet.Next.ArePasswordsPending)
        {
            return null;
        }

        var evidence = Folder.Authorities.ExpireSoon ? "a CA expires soon" : "the replacement of the passwords was interrupted";
        return FolderChecks.Failed(evidence, "run Update-PgCluster -NewCredentials") with { Status = CheckStatus.Warning };
    }

    private async Task InspectClusterAsync(CancellationToken cancellationToken)
    {
        await ObserveAsync([], cancellationToken);
        if (Store.IsExternal && !await Store.HasKeyAsync(StoreKeys.Cluster, cancellationToken))
        {
            Pass(new PreflightCheck(ExternalStore.CheckName, CheckStatus.Failed, "the etcd at etcd.endpoints does not know this cluster",
                "correct that option; if etcd has lost its data, run Repair-PgCluster", Reason.ForeignServer));
        }

        DraftLimits(await Store.ListAsync(StoreKeys.Health, cancellationToken));
        if (!await Store.HasMembersAsync(Store.Members, cancellationToken) || Store.Members.Keys.Intersect(Fleet.WithoutEtcdData).Any())
        {
            Pass(new PreflightCheck(EtcdService.MembersCheck, CheckStatus.Failed,
                "the members of etcd differ from etcd.endpoints, or one has lost its data",
                "correct that option, or run Repair-PgCluster"));
        }

        Pass(EtcdPlacement.After(Folder.Config, [], Fleet.Excluded).Keys.Except(Store.Members.Keys).Select(name => new PreflightCheck(
            EtcdService.MembersCheck, CheckStatus.Warning, $"etcd needs a member on {name}", "run Repair-PgCluster")));
        if (Store.ManagesUsers && await Store.AreRolesEnforcedAsync(cancellationToken))
        {
            _outdatedUsers = await Store.OutdatedUsersAsync(cancellationToken);
            _areRolesEnforced = true;
        }

        if (Folder.Config.Backup is { IsEnabled: true, ReadOnly: false } backup
            && Fleet.Nodes.Any(node => node.Survey.Servers.Any(server => server.IsPrimary)))
        {
            _startsArchiving = Fleet.Nodes.Any(node => node.Survey.HasArchivingOff);
            _needsBackup = backup.FullInterval > TimeSpan.Zero && (_startsArchiving || !await Store.HasBackupAsync(cancellationToken));
        }
    }

    /// <summary>
    /// Gives a directory of version 0.2.0 the limits of a new one: tls.limit_proxies, and a list of readers. Every other certificate that
    /// it has issued is entered as an observer or a reader, so that it keeps working.
    /// </summary>
    /// <param name="observers">The names under which health reports are stored in etcd.</param>
    private void DraftLimits(string[] observers)
    {
        if (CertificateRoles.SeparatePoolers(Folder.Config).Any() && !Folder.Document.Has("tls", "limit_proxies"))
        {
            Folder.Document = Folder.Document.Set("tls", "limit_proxies", "true");
        }

        var known = StoreAccess.Users(Folder.Config, Folder.Readers).Keys;
        if (Folder.Read(Folder.ReadersFile).Length == 0)
        {
            Folder.Readers = Folder.Authorities.EtcdClients.Except(known).Where(name => Folder.TargetOf(name) is null)
                .ToDictionary(name => name, name => observers.Contains(name) ? CredentialRole.Observer : CredentialRole.Reader);
        }

        Pass(observers.Except([.. known, .. Folder.Readers.Keys]).Select(name => new PreflightCheck(
            "StoreRoles", CheckStatus.Warning, $"the observer {name} has no role in etcd, and may lose its vote",
            $"run Export-PgClusterCredential {name} -Role Observer afterwards")));
    }

    /// <summary>Takes a missing passphrase from a host, or creates one for a new repository.</summary>
    private async Task DraftPassphraseAsync(CancellationToken cancellationToken)
    {
        if (Folder.Config.Backup is not { IsEnabled: true } backup || Fleet.Nodes.Count == 0)
        {
            return;
        }

        var stanza = Fleet.Nodes[^1].Survey.StanzaInfo;
        var file = Folder.NameOf(backup.PassphraseFile) is { } name ? Folder.In(name) : null;
        if (file is not null && Folder.Read(file).Length == 0)
        {
            var present = await Task.WhenAll(
                Fleet.Nodes.Select(node => node.PreviewAsync([Fleet.Order(HostTask.Read, node.Name)], cancellationToken)));
            var found = present.SelectMany(results => results[0].Files).FirstOrDefault(f => Folder.NameOf(f.Path) == Folder.NameOf(file));
            if (found is not null || (stanza.Length == 0 && !backup.ReadOnly))
            {
                Folder.Draft(file, found?.Content ?? ClusterFolder.NewSecret() + "\n");
                Pass(RepositoryChecks.KeepPassphrase(file));
            }
        }

        // A file outside the cluster directory is the operator's, and cannot be read here.
        var isElsewhere = file is null && backup.PassphraseFile.Length > 0;
        if (!isElsewhere)
        {
            Pass(RepositoryChecks.Passphrase(stanza, file is null ? "" : Folder.Read(file)));
        }
    }

    private HostOrder RestartOf(string name) => Fleet.Order(HostTask.RestartEtcd, name) with { RestrictsPeers = true };
}
