using System.Net.NetworkInformation;
using PgCluster.Adapters.Certificates;
using PgCluster.Adapters.Postgres;

namespace PgCluster.Hosts;

/// <summary>Checks that this host can run with the configuration and the files of an order.</summary>
internal static class HostValidation
{
    public static async Task<IEnumerable<PreflightCheck>> RunAsync(HostPlan plan, CancellationToken cancellationToken)
    {
        List<PreflightCheck?> checks = [Files(plan, plan.Host.Files.Select(file => file.Path)), FindUnusableKey(plan)];
        if (plan.Host is { Pooler: { } external, OwnPooler: null } && !File.Exists(external.TemplateFile))
        {
            checks.Add(new("Files", CheckStatus.Failed, $"the external pooler {external.Name} has no template {external.TemplateFile}",
                "create it as in Get-Help about_PgGuide_existing, or remove the pooler from [[poolers]]", Reason.InvalidConfiguration));
        }

        if (!plan.Order.IsNewCluster && plan.Before is { } before)
        {
            checks.AddRange(ConfigChanges.Check(before, plan.Host, plan.ChangesAddress));
            checks.AddRange(FindTakenPorts(before, plan.Host));
            if (plan.Host.Node is { } node)
            {
                checks.Add(FindChangedPassphrase(plan, before.Config.Backup));
                checks.Add(await FindWrongProgramsAsync(plan, node, cancellationToken));
                checks.Add(await FindWrongPasswordsAsync(plan, node, before.Config, cancellationToken));
                checks.Add(FindReleasedAddress(before, plan.Host));
            }
        }

        return checks.OfType<PreflightCheck>();
    }

    /// <summary>Checks that each file exists, or comes with the order.</summary>
    public static PreflightCheck Files(HostPlan plan, IEnumerable<string> paths)
    {
        var sent = plan.Order.Files.Concat(plan.Order.Inherited).Select(file => file.Path);
        var absent = paths.Except(sent).FirstOrDefault(file => file.Length > 0 && !File.Exists(file));
        if (absent is not null)
        {
            return new("Files", CheckStatus.Failed, $"{absent} does not exist on {plan.Host.Name}",
                "copy the file to that host, or put it in the cluster directory and name it by a relative path",
                Reason.InvalidConfiguration);
        }

        return new("Files", CheckStatus.Passed, "all configured certificate and password files exist");
    }

    /// <summary>Checks the key of an external certificate that another tool keeps on this host.</summary>
    private static PreflightCheck? FindUnusableKey(HostPlan plan)
    {
        var files = plan.Host.Config.Certificate;
        var isKeptHere = plan.Host.Kind != HostKind.Witness && plan.Order.FindContent(files.KeyFile) is null && File.Exists(files.KeyFile);
        if (!isKeptHere || OsAccount.Find(plan.Host.Account) is not { } user)
        {
            return null;
        }

        var isTooOpen = PasswordFile.IsOpenToOthers(files.KeyFile) && !IsForGroupOfRoot(files.KeyFile);
        if (isTooOpen || !PathAccess.CanRead(files.KeyFile, user))
        {
            return CertificateChecks.Failed(
                $"PostgreSQL on {plan.Host.Name} would refuse the permissions of {files.KeyFile}",
                "give the file to postgres with the mode 0600, or to root and a group of postgres with the mode 0640");
        }

        return ExternalCertificate.ThumbprintOf(plan.Wanted(files.CertFile), HostFile.Read(files.KeyFile)) is not null
            ? null
            : CertificateChecks.Failed(
                $"{files.KeyFile} on {plan.Host.Name} is encrypted, or does not belong to {files.CertFile}", "correct those files");
    }

    private static bool IsForGroupOfRoot(string file)
    {
        const UnixFileMode Allowed = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead;
        var target = RealPath.Of(file);
        return !OperatingSystem.IsWindows() && OsAccount.OwnerOf(target) == 0 && (File.GetUnixFileMode(target) & ~Allowed) == 0;
    }

    /// <summary>Checks the ports that a change gives to the daemons. etcd's ports change only with its members.</summary>
    private static IEnumerable<PreflightCheck> FindTakenPorts(HostRoles before, HostRoles after)
    {
        var listening = IPGlobalProperties.GetIPGlobalProperties().GetActiveTcpListeners().Select(listener => listener.Port).ToHashSet();
        var added = after.Ports.ExceptBy(before.Ports.Select(one => one.Port), one => one.Port);
        return added.Where(one => !one.Option.StartsWith("etcd.", StringComparison.Ordinal) && listening.Contains(one.Port))
            .Select(one => new PreflightCheck(
                "HostUnused", CheckStatus.Failed, Invariant($"port {one.Port} of {one.Option} is in use on {after.Name}"),
                "choose another port, or stop the program that has it", Reason.InvalidConfiguration));
    }

    private static PreflightCheck? FindReleasedAddress(HostRoles before, HostRoles after)
    {
        var (old, now) = (before.VirtualAddress, after.VirtualAddress);
        if (!before.MayHoldAddress || (old.Ip, old.Follows) == (now.Ip, now.Follows))
        {
            return null;
        }

        var list = old.IsOnPrimary ? "the list of servers" : "the list of poolers (Get-PgConnectionString -Pooler)";
        return new("VirtualAddress", CheckStatus.Warning,
            $"the virtual address {old.Ip} will be released, which disconnects its clients", $"first give those clients {list}");
    }

    private static PreflightCheck? FindChangedPassphrase(HostPlan plan, BackupConfig before)
    {
        var after = plan.Host.Config.Backup;
        var hasWrittenBackups = before.Repository.Length > 0 && !before.ReadOnly;
        var keepsRepository = before.Repository == after.Repository && before.Stanza == after.Stanza;
        var hasLostPassphrase = before.PassphraseFile.Length > 0 && !File.Exists(before.PassphraseFile);
        if (!hasWrittenBackups || !keepsRepository || hasLostPassphrase)
        {
            return null;
        }

        if (FirstLine(HostFile.Read(before.PassphraseFile)) == FirstLine(plan.Wanted(after.PassphraseFile)))
        {
            return null;
        }

        return new("BackupPassphrase", CheckStatus.Failed,
            $"the passphrase differs from that on {plan.Host.Name}, and a repository cannot change its passphrase",
            "restore the file in backup.passphrase_file, or choose another repository; if the host has the wrong file, delete that",
            Reason.InvalidConfiguration);
    }

    private static async Task<PreflightCheck?> FindWrongProgramsAsync(HostPlan plan, NodeConfig node, CancellationToken cancellationToken)
    {
        // If the host uses the distribution's server packages, the Install order provides the programs, and the agent replaces data of any
        // other version. So only programs that an administrator installs are checked, and only if the node has data.
        if (plan.Declared.ServerVersion is not null || DataVersion.Read(node.DataDirectory) is not { } major)
        {
            return null;
        }

        var program = new LocalServer(plan).Program("postgres");
        if (File.Exists(program))
        {
            // The output is "postgres (PostgreSQL) 15.18".
            var version = await plan.RunAsync(new(program, ["--version"]) { Account = plan.Account }, cancellationToken);
            if (version.Contains(Invariant($") {major}"), StringComparison.Ordinal))
            {
                return null;
            }
        }

        return new("Packages", CheckStatus.Failed,
            Invariant($"{program} on {plan.Host.Name} is not PostgreSQL {major}, which its data needs"),
            "correct postgres.bin_directory", Reason.InvalidConfiguration);
    }

    private static async Task<PreflightCheck?> FindWrongPasswordsAsync(
        HostPlan plan, NodeConfig node, ClusterConfig before, CancellationToken cancellationToken)
    {
        var postgres = plan.Host.Config.Postgres;
        var wanted = AgentLogins(postgres, node, plan.Wanted(postgres.PasswordFile));
        var present = AgentLogins(before.Postgres, node, HostFile.Read(before.Postgres.PasswordFile));
        var changed = wanted.Except(present).ToDictionary();
        var server = new LocalServer(plan);
        if (changed.Count == 0 || !await server.IsRunningAsync(cancellationToken) || await server.AcceptsAsync(changed, cancellationToken))
        {
            return null;
        }

        return new("AgentPasswords", CheckStatus.Failed,
            $"the server on {plan.Host.Name} would not accept the password of {string.Join(" or ", changed.Keys)} in the password file",
            "correct the file; to change these passwords, run Update-PgCluster -NewCredentials", Reason.InvalidConfiguration);
    }

    private static IEnumerable<(string Role, string Password)> AgentLogins(PostgresConfig config, NodeConfig node, string passwordFile)
    {
        var lines = passwordFile.Split('\r', '\n');
        string[] roles = [config.User, config.ReplicationUser];
        return roles.Select(role => (role, PasswordFile.Find(lines, node.Host, node.Port, "postgres", role) ?? ""));
    }

    private static string FirstLine(string text) => text.Split('\r', '\n')[0];
}
