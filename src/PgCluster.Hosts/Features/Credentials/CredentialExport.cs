namespace PgCluster.Hosts;

/// <summary>
/// The operation of Export-PgClusterCredential. It issues certificates for a name, gives that name a role in the cluster, and writes a
/// directory with which its owner can connect. That directory contains no key of a CA.
/// </summary>
internal sealed class CredentialExport(HostRequest request, string name, CredentialRole role, string path, TimeProvider time)
    : HostOperation(request, time)
{
    /// <summary>An address for which the certificate is also a server's, as an observer needs it for its metrics.</summary>
    public string? Address { get; init; }

    /// <summary>Null until the directory is written.</summary>
    public ClusterCredential? Result { get; private set; }

    /// <summary>The files with which the cluster logs in to an external etcd.</summary>
    private IEnumerable<string> LoginFiles
    {
        get
        {
            var etcd = Folder.Config.Etcd;
            string[] files = Store.IsExternal ? [etcd.CertFile, etcd.KeyFile, etcd.PasswordFile] : [];
            return files.Where(file => file.Length > 0);
        }
    }

    public override async Task<OperationPlan> PlanAsync(CancellationToken cancellationToken)
    {
        if (CheckDirectory() && Pass(CheckArguments()) && await CheckClusterAsync(cancellationToken))
        {
            DraftRole();
        }

        return CreatePlan(OperationKinds.ExportCredential, null, AddSteps);
    }

    /// <summary>Records the role in the cluster directory. A proxy needs no record, because its pooler's table gives it the role.</summary>
    private void DraftRole()
    {
        if (role == CredentialRole.Operator)
        {
            Folder.Document = Folder.Document.Set("tls", "operators", ConfigDocument.List(Folder.Config.Tls.Operators.Union([name])));
        }
        else if (role != CredentialRole.Proxy)
        {
            Folder.Readers = new(Folder.Readers) { [name] = role };
        }
    }

    private void AddSteps()
    {
        // A holder is written NAME, or NAME=ADDRESS if its certificate is also a server's.
        var holder = Folder.Authorities.HolderOf(Folder.Config, Address is null ? name : $"{name}={Address}");
        AddSave($"record {name} as {role} in {Folder.Path}");
        AddUsers(enforces: false);
        AddRollout(Fleet.Names);
        Add("export", $"write {path}, and connect with it", token => ExportAsync(holder, token));
    }

    private IEnumerable<PreflightCheck> CheckArguments()
    {
        var users = StoreAccess.Users(Folder.Config, Folder.Readers);

        // The existing user with this name, in any case of letters; null if the name is new. An export may be repeated, but only with the
        // same spelling and role.
        var known = users.Keys.FirstOrDefault(user => user.Equals(name, StringComparison.OrdinalIgnoreCase));
        var isHost = Folder.TargetOf(name) is not null || Folder.Hosts.Any(host => host.Name == name || host.Address == name);
        if (isHost || StoreAccess.Reserved.Contains(name, StringComparer.OrdinalIgnoreCase))
        {
            yield return Failed($"the name {name} is reserved, or belongs to a host", "choose another name");
        }
        else if (known is not null && (known != name || users[known] != role))
        {
            yield return Failed($"{known} already has the role {users[known]}", $"use {known} -Role {users[known]}, or another name");
        }

        // A credential's name follows the rules for a host's name, but may also contain @.
        var isNameValid = SshTarget.IsName(name.Replace('@', '_'));
        var isAddressAllowed = Address is null || role == CredentialRole.Observer;
        if (!isNameValid || !isAddressAllowed)
        {
            yield return Failed($"'{name}' is not a valid name, or the role has no address",
                "use letters, digits and . - _ @; only an observer has -Address");
        }

        if (role == CredentialRole.Proxy && known is null)
        {
            yield return Failed($"no pooler without a node is named {name}", "add it to cluster.toml, and run Update-PgCluster");
        }

        // The target must be empty, or an earlier export for this name. A directory with a ca.key belongs to a cluster or to a CA.
        string[] entries = Directory.Exists(path) ? Directory.GetFiles(path, "*", SearchOption.AllDirectories) : [];
        var holder = PemText.Read(PrivateFiles.Read(path, "tls", "host.pem"))?.Names[0];
        var isUnusable = File.Exists(path) || entries.Any(file => Path.GetFileName(file) == "ca.key");
        var isOfAnotherHolder = entries.Length > 0 && holder != name;
        if (isUnusable || isOfAnotherHolder)
        {
            yield return Failed($"{path} is not empty, and is not an earlier export for {name}", "choose another directory with -Path");
        }

        static PreflightCheck Failed(string evidence, string remedy) =>
            new("WellFormed", CheckStatus.Failed, evidence, remedy, Reason.InvalidArgument);
    }

    /// <summary>
    /// Checks that the cluster can apply the role. A new operator changes tls.operators on every host, so the hosts are surveyed. The other
    /// roles exist only in etcd, which must enforce them.
    /// </summary>
    private async Task<bool> CheckClusterAsync(CancellationToken token)
    {
        if (role == CredentialRole.Operator)
        {
            return Pass(await Fleet.AddAllAsync([], token)) && await ObserveAsync([], token) && await ValidateAsync(token);
        }

        if (Store.IsExternal)
        {
            return Pass(FindMissingLogin()) && await ObserveAsync([], token);
        }

        if (!Store.ManagesUsers || !await Store.AreRolesEnforcedAsync(token))
        {
            return Pass(new PreflightCheck(
                "StoreRoles", CheckStatus.Failed, "etcd would not limit this certificate to its role", "run Update-PgCluster first"));
        }

        // PgCluster may change the users only of an etcd that it has set up. The survey of the hosts usually proves that, but no host is
        // surveyed here. The proof is instead that etcd has roles which PgCluster created.
        if (!await Store.HasOurUsersAsync(token))
        {
            return Pass(new PreflightCheck(
                EtcdOwnership.CheckName, CheckStatus.Failed, "PgCluster did not create the users of this etcd", EtcdOwnership.ManualRemedy,
                Reason.ForeignServer));
        }

        return await ObserveAsync([], token);
    }

    private PreflightCheck? FindMissingLogin()
    {
        var names = string.Join(" and ", LoginFiles.Select(Folder.NameOf));
        if (names.Length == 0)
        {
            return null;
        }

        return new("StoreRoles", CheckStatus.Warning, "the login to the external etcd gives full control of the cluster, and is left out",
            $"put a login with fewer privileges into {names} of the exported directory");
    }

    /// <summary>The files of other owners that the holder needs: the CAs and, for an operator, the login to an external etcd.</summary>
    private IEnumerable<string> ExternalFiles()
    {
        List<string> files = [Folder.Config.Certificate.CaFile];
        if (Store.IsExternal)
        {
            files.Add(Folder.Config.Etcd.CaFile);
        }

        if (role == CredentialRole.Operator)
        {
            files.AddRange(LoginFiles);
        }

        return files.Select(Folder.NameOf).OfType<string>();
    }

    private async Task<string> ExportAsync(CertificateHolder holder, CancellationToken cancellationToken)
    {
        var expiresAt = Folder.Authorities.Issue(Folder.Config, holder);
        var file = Path.Combine(path, "cluster.toml");
        PrivateFiles.CreateDirectory(path);

        // The certificate is first, because a repeated run recognizes the directory by it.
        foreach (var copy in Folder.Authorities.FilesOf(name, path).OrderByDescending(copy => Path.GetFileName(copy.Path) == "host.pem"))
        {
            PrivateFiles.Write(copy.Path, copy.Content);
        }

        PrivateFiles.Write(Path.Combine(path, "pgpass"),
            role == CredentialRole.Operator ? ClusterFolder.PasswordsForHosts(Folder.Read(Folder.PasswordFile)).Content : "");
        foreach (var external in ExternalFiles())
        {
            PrivateFiles.Write(Path.Combine(path, external), Folder.Read(Folder.In(external)));
        }

        PrivateFiles.Write(file, Folder.Document.Text);
        if (role == CredentialRole.Operator || !LoginFiles.Any())
        {
            // This read only proves that etcd accepts the exported files. Its result does not matter.
            await using var cluster = ClusterConnection.Open(file);
            await cluster.IsInitializedAsync(cancellationToken);
        }

        Result = new(Folder.Config.Name, name, role, file, expiresAt);
        return $"exported {Result}";
    }
}
