using PgCluster.Engine.Features.MajorUpgrade;

namespace PgCluster.Hosts;

/// <summary>
/// Replaces both CAs and the agents' passwords. The hosts first trust both CAs, then present new certificates, and then trust only the new
/// CAs. The passwords are last, because the old certificates would give access to them.
/// </summary>
/// <param name="sources">If the directory is lost: ssh destinations, the first of which is a node.</param>
internal sealed class CredentialReplacement(HostRequest request, IReadOnlyList<string> sources, TimeProvider time) : ClusterUpdate(
    request, time)
{
    // The primary is told to change the passwords this much later than the standbys. The standbys are then already waiting to replay the
    // change, and store the new passwords even if this process ends.
    private static readonly TimeSpan StandbyHeadStart = TimeSpan.FromSeconds(2);

    // True if the primary does not accept the passwords of the cluster directory.
    private bool _arePasswordsWrong;

    /// <summary>Asks the operator whether to continue.</summary>
    public required Func<string, Task<bool>> Confirm { get; init; }

    /// <summary>True if the hosts have certificates of an administrator, with any names. Their roles then keep their passwords.</summary>
    public bool IsAdoption { get; init; }

    private NextCredentials Next => Fleet.Next;

    public override async Task<OperationPlan> PlanAsync(CancellationToken cancellationToken)
    {
        Fleet.AcceptsAnyName = IsAdoption;
        if (sources.Count > 0)
        {
            await RecoverDirectoryAsync(cancellationToken);
        }

        if (await AssessAsync(cancellationToken))
        {
            // The ordinary update of the hosts must not overwrite their password files. ChangePasswordsAsync writes those.
            Fleet.SendsPasswords = false;
            _arePasswordsWrong = !IsAdoption && await ArePasswordsWrongAsync(cancellationToken);
            await InspectAsync(cancellationToken);
        }

        return CreatePlan(OperationKinds.NewCredentials, null, AddSteps);
    }

    private async Task<bool> AssessAsync(CancellationToken cancellationToken)
    {
        if (!Pass(FolderChecks.Layout(Folder)) || !Pass(await Fleet.AddAllAsync([], cancellationToken)))
        {
            return false;
        }

        if (!Pass(Fleet.CheckEtcdEvidence()) || !Pass(await CheckRollbackNodeAsync(cancellationToken)))
        {
            return false;
        }

        var isCertificateUsable = Pass(Certificates.FindPending()) && CheckSuppliedCertificate();
        return isCertificateUsable && Pass([.. CheckPreconditions(), CheckEtcdRestart()]);
    }

    /// <summary>Drafts the files of a lost cluster directory from those of the first host.</summary>
    private async Task RecoverDirectoryAsync(CancellationToken cancellationToken)
    {
        var targets = sources.Select(SshTarget.Parse).ToList();
        var hosts = await Task.WhenAll(targets.Select(target => SurveySourceAsync(target, cancellationToken)));
        Folder.Remember(hosts.Select(host => host.Survey.Target));
        if (!Folder.HasConfig)
        {
            await DraftFilesOfAsync(hosts[0], cancellationToken);
        }

        // This check is first. With a foreign etcd the cluster cannot be managed, and the remedies of the later checks would be in vain.
        Pass(HostFleet.CheckEtcd(Folder.Config, hosts));
        if (Fleet.Known(hosts[0].Name).Node is null)
        {
            Pass(FolderChecks.Failed($"{hosts[0].Name} is not a node", "name a node first"));
        }
    }

    /// <summary>Surveys a host under the name in its certificate.</summary>
    private async Task<ManagedHost> SurveySourceAsync(SshTarget target, CancellationToken cancellationToken)
    {
        var host = await Fleet.SurveyAsync(target, HostScripts.Survey([]), cancellationToken);
        if (host.Obstacle is { } obstacle)
        {
            throw new PgClusterException(obstacle.Reason, obstacle.InOneLine());
        }

        if (host.CertifiedName is not { } name)
        {
            throw new PgClusterException(Reason.InvalidArgument, $"{target.Destination} is not a host of a cluster; name another");
        }

        return await Fleet.SurveyAsync(target with { Name = name }, HostScripts.Survey([]), cancellationToken);
    }

    private async Task DraftFilesOfAsync(ManagedHost host, CancellationToken cancellationToken)
    {
        foreach (var file in await host.ReadFilesAsync(cancellationToken))
        {
            if (file.Path == HostTexts.ConfigFile)
            {
                Folder.Document = new ConfigDocument(file.Content, Folder.ConfigFile).WithNewer(host.Survey.Store);
            }
            else if (Folder.NameOf(file.Path) is { } name)
            {
                Folder.Draft(Folder.In(name), file.Content);
            }
        }
    }

    /// <summary>
    /// Refuses while a node keeps the old major version for a rollback. It would miss the new passwords, and the agents could not log in
    /// after that rollback.
    /// </summary>
    private async Task<PreflightCheck?> CheckRollbackNodeAsync(CancellationToken cancellationToken)
    {
        // With a lost directory, expired certificates or an interrupted replacement, this machine may have no certificate that etcd
        // accepts.
        var isPending = Next.ArePasswordsPending || Next.AreCertificatesPending;
        var canAskEtcd = Folder.Authorities.Exist && sources.Count == 0 && !HasExpired && !isPending;
        if (!canAskEtcd)
        {
            return null;
        }

        var state = await ClusterConnection.OrNullAsync(Store.ReadStateAsync(cancellationToken));
        if (state?.Upgrade is not { Phase: UpgradePhases.Upgraded, RollbackNode: { } node } upgrade)
        {
            return null;
        }

        return new("UpgradeCompleted", CheckStatus.Failed,
            Invariant($"{node} keeps PostgreSQL {upgrade.From} for a rollback, and would not get the new passwords"),
            "run Complete-PgClusterUpgrade first", Reason.NodeNeeded);
    }

    private IEnumerable<PreflightCheck> CheckPreconditions()
    {
        if (!Folder.Config.Ownership.OwnsEtcd)
        {
            yield return new(EtcdOwnership.CheckName, CheckStatus.Warning, "etcd is external, so the login to it stays",
                "to replace it, put its new files into the cluster directory, and run Update-PgCluster");
        }
        else if (!Store.ManagesUsers)
        {
            yield return FolderChecks.Failed("PgCluster does not manage the users of this etcd", "replace the CAs manually");
        }

        foreach (var name in HostRoles.All(Folder.Config).Select(host => host.Name).Except([.. Fleet.Names, .. Fleet.Excluded]))
        {
            yield return FolderChecks.Failed($"pooler {name} has no ssh destination, and would lose its access",
                $"add it to the file ssh-targets or to -FromHost; or use -ExcludeNode {name}, and export a new credential for it");
        }

        foreach (var node in Fleet.Nodes.Where(node => node.Survey.IsDelayedStandby && !IsAdoption))
        {
            yield return new("AgentPasswords", CheckStatus.Failed, $"{node.Name} would replay the new passwords late",
                "reset its recovery_min_apply_delay until they are replaced");
        }

        // With expired certificates or outdated passwords, the servers may start only after the first steps.
        var mustBeRunning = !HasExpired && !IsQuorumFragile && !Next.ArePasswordsPending;
        if (mustBeRunning
            && RunningServerChecks.OneCluster([.. Fleet.Nodes.Select(node => node.Survey)]).First() is { Status: CheckStatus.Failed } down)
        {
            yield return down with { Remedy = "start the primary and all standbys, which must get the new passwords" };
        }

        var newAuthority = Folder.Config.Certificate.IsExternal ? "" : $", and give the applications the new {Folder.CaFile}";
        yield return new("OtherCredentials", CheckStatus.Warning,
            "exported credentials and excluded hosts lose their access; the passwords of applications and the backup passphrase stay",
            $"export the credentials again, and change the applications' passwords{newAuthority}");
    }

    private async Task<bool> ArePasswordsWrongAsync(CancellationToken cancellationToken)
    {
        // Fleet.Nodes has the primary last. The pattern fails if no primary runs, and there is then no server to ask.
        if (HasExpired || Next.ArePasswordsPending || Fleet.Nodes is not [.., { Survey.Servers: [{ IsPrimary: true }] } primary])
        {
            return false;
        }

        // Ask the primary's host for a dry run that sets the directory's present passwords. ServerLoginSetup returns the warning
        // AgentPasswords only if the server has other ones.
        var passwords = Next.Roles.ToDictionary(role => role, Folder.PasswordOf);
        var order = Fleet.Order(HostTask.ChangePasswords, primary.Name) with { Passwords = passwords };
        var previews = await primary.PreviewAsync([order], cancellationToken);
        return previews[0].Checks.Count > 0;
    }

    private void AddSteps()
    {
        // The later steps reload the agents, which must then be able to log in.
        if (_arePasswordsWrong)
        {
            Add("logins", "set interim passwords, because the primary does not accept those of the directory",
                token => ChangePasswordsAsync(ClusterFolder.NewPasswords(Next.Roles), token));
        }

        if (!Next.AreCertificatesDistributed)
        {
            AddDistributionSteps();
        }

        Add("accept", $"replace the CAs in {Folder.Path}", token => Task.Run(() =>
        {
            Folder.Readers = [];
            Folder.Save();
            Next.AcceptAuthorities();
        }, token));
        AddHostSteps(everyHost: true);
        if (!IsAdoption)
        {
            AddOn([.. Fleet.Nodes.Select(n => n.Name)], "passwords", "change the passwords of the agents and of replication",
                token => ChangePasswordsAsync(Next.PasswordText, token));
            AddVerify();
        }

        Add("finish", "record that the replacement is complete", token => Task.Run(Next.Finish, token));
    }

    private void AddDistributionSteps()
    {
        Add("authorities", "create two CAs, their certificates, and passwords", token => Task.Run(CreateAuthorities, token));
        AddEach("trust", "trust the old and the new CAs", Fleet.Hosts, name => OrderOf(name, withCertificates: false));
        foreach (var name in Fleet.Names.Intersect(Store.Members.Keys))
        {
            AddOn([name], "etcd", "restart etcd with both CAs", token => Fleet[name].RunAsync(
                [Fleet.Order(HostTask.RestartEtcd, name) with { Files = [], IsUrgent = HasExpired || IsQuorumFragile }], token));
        }

        var presentsOwn = Folder.Config.Poolers.Count > 0
            || Fleet.Nodes.Any(node => node.Survey.ServerCertificateFile == Folder.OnHosts(Folder.Config.Tls.CertFile));
        if (!Folder.Authorities.Exist && presentsOwn && !Folder.Config.Certificate.IsExternal)
        {
            Add("applications", "wait until the applications trust the new CA, which the lost key cannot sign", _ => ConfirmTrustAsync(),
                UnlimitedTimeout);
        }

        AddEach("certificates", "present certificates of the new CAs", Fleet.Hosts, name => OrderOf(name, withCertificates: true));
    }

    private async Task ConfirmTrustAsync()
    {
        if (!await Confirm($"Applications that verify the poolers need {Folder.CaFile} now, which has the old and the new CA."))
        {
            throw new PgClusterException(Reason.Cancelled, $"give {Folder.CaFile} to the applications");
        }
    }

    private void CreateAuthorities()
    {
        Folder.Save();
        Next.Create();
        foreach (var (authority, use) in Folder.Authorities.All)
        {
            PrivateFiles.Write(
                Folder.In(use, "ca.pem"),
                PemText.Union(Fleet.Hosts[0].Survey.Pem($"{use}/ca.pem"), Next.Authorities.Certificate(authority)));
        }
    }

    /// <summary>
    /// The order that gives a host the new CAs in addition to those that it trusts and, optionally, its new certificates.
    /// </summary>
    private HostOrder OrderOf(string name, bool withCertificates)
    {
        List<FileCopy> files = [];
        foreach (var file in Next.Authorities.FilesOf(Fleet.RolesOf(name)))
        {
            // A host has one ca.pem for each CA: tls/ca.pem and etcd/ca.pem. Its other files are certificates and keys.
            if (file.Path.Split('/') is [.., var folder, "ca.pem"])
            {
                var trusted = Fleet[name].Survey.Pem($"{folder}/ca.pem");
                files.Add(file with { Content = PemText.Union(trusted, file.Content) });
            }
            else if (withCertificates)
            {
                files.Add(file);
            }
        }

        return Fleet.Order(HostTask.Credentials, name) with { Files = files };
    }

    /// <param name="lines">The new lines of the password file.</param>
    private async Task ChangePasswordsAsync(string lines, CancellationToken cancellationToken)
    {
        // Wait until all servers run as one cluster. This is asked over ssh, because an interrupted run may have left an agent without a
        // valid password.
        HostSurvey[] nodes = [];
        await Time.UntilAsync(TimeSpan.FromMinutes(2), async () =>
        {
            nodes = await Task.WhenAll(Fleet.Nodes.Select(async n => (await Fleet.SurveyAsync(n.Survey.Target, cancellationToken)).Survey));
            return RunningServerChecks.OneCluster(nodes).First() is { Status: CheckStatus.Failed } check
                ? new(check.Reason, check.Evidence)
                : null;
        }, cancellationToken);

        // Every node changes or awaits the passwords, and then writes its password file.
        var passwords = PasswordFile.Logins(lines.Split('\n')).ToDictionary();
        var text = lines + ClusterFolder.WithoutRoles(Folder.Read(Folder.PasswordFile), passwords.Keys);
        await Task.WhenAll(nodes.Select(async node =>
        {
            await Task.Delay(node.Servers[0].IsPrimary ? StandbyHeadStart : TimeSpan.Zero, Time, cancellationToken);
            var order = Fleet.Order(HostTask.ChangePasswords, node.Name) with
            {
                Passwords = passwords, Files = [ClusterFolder.PasswordsForHosts(text)],
            };
            await Fleet[node.Name].RunAsync([order], cancellationToken);
        }));

        // Then save the passwords in the cluster directory, and send the probe's password to the hosts that have only a pooler.
        Folder.Draft(Folder.PasswordFile, text);
        Folder.Save();
        await HostFleet.RunAsync(
            Fleet.Hosts.Where(host => Folder.ProbePasswordFor(Fleet.RolesOf(host.Name)).Any()),
            name => Fleet.Order(HostTask.Credentials, name) with { Files = [.. Folder.ProbePasswordFor(Fleet.RolesOf(name))] },
            cancellationToken);
    }
}
