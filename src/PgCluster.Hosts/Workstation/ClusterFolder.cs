using System.Security.Cryptography;
using PgCluster.Adapters.Toml;
using PgCluster.Engine.Access;

namespace PgCluster.Hosts;

/// <summary>
/// The cluster directory on the workstation, which declares the state of all hosts. Planning must not change it, so an edit is first a
/// <i>draft</i> in memory. <see cref="Read"/> returns drafts too, and <see cref="Save"/> writes them.
/// </summary>
internal sealed class ClusterFolder(string path, TimeProvider time)
{
    // The content that Save will write, by path.
    private readonly Dictionary<string, string> _drafts = [];

    // The text of cluster.toml as it was last read or written.
    private string _saved = PrivateFiles.Read(path, "cluster.toml");
    private ClusterConfig? _config;

    public string Path => path;

    public string ConfigFile => In("cluster.toml");

    public string PasswordFile => In("pgpass");

    public string CaFile => In("tls", "ca.pem");

    public string ReadersFile => In("readers");

    public bool HasConfig => File.Exists(ConfigFile);

    /// <summary>True if New-PgCluster has created the directory. A manual setup may have its CAs in the same places.</summary>
    public bool IsManaged => Authorities.Exist && File.Exists(TargetsFile);

    /// <summary>True for an exported credential, or a copy of a host's /etc/pgcluster. Neither has a key of a CA.</summary>
    public bool IsCredential => !Authorities.Exist && Holder is not null && In().TrimEnd('/') != HostTexts.Folder;

    public ClusterAuthorities Authorities => field ??= new(path, () => Config.Ownership.OwnsEtcd, time);

    public DirectoryRevisions Revisions => new(this);

    /// <summary>The configuration. Like the other drafts, a new value stays in memory until <see cref="Save"/>.</summary>
    public ConfigDocument Document
    {
        get => field ??= new(_saved, ConfigLoader.Load(ConfigFile, new Dictionary<string, string>()).File!);
        set
        {
            _config = value.Config;
            field = value;
        }
    }

    public ClusterConfig Config => _config ??= Document.Config;

    /// <summary>The paths of the files that <see cref="Save"/> would change.</summary>
    public IEnumerable<string> Unsaved =>
        _drafts.Where(d => d.Value != PrivateFiles.Read(d.Key)).Select(d => d.Key).Concat(Document.Text == _saved ? [] : [ConfigFile]);

    /// <summary>The name in this directory's own certificates; null if it has none.</summary>
    public string? Holder => PemText.Read(Read(In("tls", "host.pem")))?.Names[0];

    /// <summary>The name that this directory's own certificates must have.</summary>
    public string Operator => Holder is { } name && Config.Tls.Operators.Contains(name)
        ? name
        : Config.Tls.Operators.FirstOrDefault(ClusterBlueprint.Operator);

    public bool HasOwnCertificates => Authorities.FilesOf(Operator, path).All(file => Read(file.Path) == file.Content);

    /// <summary>The hosts that are set up over ssh. A separate pooler may be an administrator's.</summary>
    public IEnumerable<HostRoles> Hosts =>
        HostRoles.All(Config).Where(host => host.Kind != HostKind.Pooler || TargetOf(host.Name) is not null);

    /// <summary>
    /// The exported credentials with the role Reader or Observer, by name. They are in the file "readers", because cluster.toml lists only
    /// operators and hosts.
    /// </summary>
    public Dictionary<string, CredentialRole> Readers
    {
        get => Lines(ReadersFile).Select(ParseReader).DistinctBy(reader => reader.Name).ToDictionary();
        set => Draft(ReadersFile, HostTexts.Lines(
            ["# To end a credential's access to etcd, delete its line and run Update-PgCluster.",
                .. value.Select(r => $"{r.Key}={r.Value}")]));
    }

    private string TargetsFile => In("ssh-targets");

    /// <summary>True for the relative path of a certificate or of the password file, which the commands create themselves.</summary>
    public static bool IsGenerated(string name, ClusterConfig config) => IsCertificate(name, config) || name == "pgpass";

    public static string NewSecret() => RandomNumberGenerator.GetHexString(32);

    /// <summary>The full path of a file in this directory; without arguments, that of the directory itself.</summary>
    public string In(params string[] parts) => System.IO.Path.GetFullPath(System.IO.Path.Combine([path, .. parts]));

    public string Read(string file) => _drafts.GetValueOrDefault(file) ?? PrivateFiles.Read(file);

    public void Draft(string file, string content) => _drafts[file] = content;

    /// <summary>Writes the drafts. The configuration is last, because it names the other files.</summary>
    public void Save()
    {
        if (PrivateFiles.Read(ConfigFile) != _saved)
        {
            throw new PgClusterException(Reason.PlanStale, $"{ConfigFile} was changed after planning");
        }

        foreach (var (file, content) in _drafts)
        {
            PrivateFiles.Write(file, content);
        }

        _drafts.Clear();
        _saved = Document.Text;
        PrivateFiles.Write(ConfigFile, _saved);
        Revisions.Record();
    }

    /// <summary>Discards the drafts, and reads what another operation has saved.</summary>
    public void Reload()
    {
        _drafts.Clear();
        _saved = PrivateFiles.Read(ConfigFile);
        Document = new(_saved, ConfigFile);
    }

    public void RenewCertificates()
    {
        Authorities.Renew(Config);
        foreach (var file in Authorities.FilesOf(Operator, path))
        {
            PrivateFiles.Write(file.Path, file.Content);
        }
    }

    /// <summary>Keeps other commands from changing the hosts through this directory.</summary>
    public IDisposable Lock()
    {
        PrivateFiles.CreateDirectory(path);
        try
        {
            return new FileStream(In(".lock"), FileMode.OpenOrCreate, FileAccess.Write, FileShare.None);
        }
        catch (IOException e)
        {
            throw new PgClusterException(Reason.LockHeld, $"another command is using {path}; wait until it has ended ({e.Message})", e);
        }
    }

    /// <summary>How a host is or was reached; null when that is not recorded.</summary>
    public SshTarget? TargetOf(string host) =>
        Lines(TargetsFile).Select(SshTarget.Parse).FirstOrDefault(target => host.Equals(target.Name, StringComparison.OrdinalIgnoreCase));

    /// <summary>How to reach a host. One without a record is reached at its address, with the login of the first recorded host.</summary>
    public SshTarget TargetOf(HostRoles host)
    {
        if (TargetOf(host.Name) is { } known)
        {
            return known with { Name = host.Name };
        }

        var user = Lines(TargetsFile).Select(SshTarget.Parse).FirstOrDefault()?.User;
        return new(host.Name, user, host.Address);
    }

    /// <summary>Drafts the file ssh-targets with these targets, which replace recorded ones of the same name.</summary>
    public void Remember(IEnumerable<SshTarget> targets)
    {
        var all = targets.Concat(Lines(TargetsFile).Select(SshTarget.Parse)).DistinctBy(target => target.Name);
        Draft(TargetsFile, HostTexts.Lines([.. all.Select(target => $"{target}").Order(StringComparer.Ordinal)]));
    }

    public string PasswordOf(string role) =>
        Core.Postgres.PasswordFile.Logins(Read(PasswordFile).Split('\n')).FirstOrDefault(login => login.User == role).Password
        ?? throw new PgClusterException(
            Reason.InvalidConfiguration, $"{PasswordFile} has no password for {role}; add a line *:*:*:{role}:PASSWORD");

    /// <summary>
    /// A file's path relative to this directory or to /etc/pgcluster, which have the same layout; null for a file elsewhere.
    /// </summary>
    public string? NameOf(string file)
    {
        var normalized = file.Replace('\\', '/');
        string[] roots = [In().Replace('\\', '/').TrimEnd('/') + "/", HostTexts.Folder + "/"];
        return roots
            .Where(root => normalized.StartsWith(root, StringComparison.Ordinal))
            .Select(root => normalized[root.Length..])
            .FirstOrDefault(name => !name.Split('/').Contains(".."));
    }

    /// <summary>The path that a file of the configuration has on the hosts.</summary>
    public string OnHosts(string file) => NameOf(file) is { } name ? $"{HostTexts.Folder}/{name}" : file;

    /// <summary>The content of a file of the configuration; empty if only the hosts have it.</summary>
    public string ContentOf(string file) => NameOf(file) is { } name ? Read(In(name)) : "";

    /// <summary>The files of this directory that the configuration names for a host, without its certificates.</summary>
    public IEnumerable<FileCopy> FilesOf(HostRoles host)
    {
        foreach (var (file, isSecret) in host.Files)
        {
            if (NameOf(file) is not { } name || IsCertificate(name, host.Config))
            {
                continue;
            }

            var content = Read(In(name));
            if (content.Length > 0)
            {
                yield return In(name) == PasswordFile ? PasswordsForHosts(content) : new($"{HostTexts.Folder}/{name}", content, isSecret);
            }
        }
    }

    /// <summary>The password file for the hosts. It omits the application's password, which no host needs.</summary>
    public static FileCopy PasswordsForHosts(string text) =>
        new($"{HostTexts.Folder}/pgpass", WithoutRoles(text, [ClusterBlueprint.ApplicationRole]), IsSecret: true);

    /// <summary>The password file of a pooler's own host, which needs only the probe's password; empty if there is none.</summary>
    public IEnumerable<FileCopy> ProbePasswordFor(HostRoles host)
    {
        var lines = Read(PasswordFile).Split('\n')
            .Where(line => Core.Postgres.PasswordFile.Logins([line]).Any(login => login.User == ProbeRole.Name)).ToArray();
        var isNeeded = host is { Node: null, Pooler: not null } && NameOf(Config.Postgres.PasswordFile) == "pgpass";
        return isNeeded && lines.Length > 0 ? [new($"{HostTexts.Folder}/pgpass", HostTexts.Lines(lines), IsSecret: true)] : [];
    }

    /// <summary>Gives a directory of version 0.4.0 or earlier a password for the probe.</summary>
    public void DraftProbePassword()
    {
        var text = Read(PasswordFile);
        if (text.Length > 0 && Core.Postgres.PasswordFile.Logins(text.Split('\n')).All(login => login.User != ProbeRole.Name))
        {
            // The new line comes first, because scripts may take the application's password from the last line.
            Draft(PasswordFile, NewPasswords([ProbeRole.Name]) + text);
        }
    }

    public static string WithoutRoles(string passwords, IEnumerable<string> roles) => string.Join(
        '\n', passwords.Split('\n').Where(line => !Core.Postgres.PasswordFile.Logins([line]).Any(login => roles.Contains(login.User))));

    public static string NewPasswords(IEnumerable<string> roles) => string.Concat(roles.Select(role => $"*:*:*:{role}:{NewSecret()}\n"));

    public IEnumerable<string> Lines(string file) =>
        Read(file).Split('\n').Select(line => line.Split('#')[0].Trim()).Where(line => line.Length > 0);

    /// <summary>True for this directory's own certificate files, and for the key of a CA. Neither is ever copied to a host.</summary>
    private static bool IsCertificate(string name, ClusterConfig config) => name.Split('/') switch
    {
        ["tls", "ca.pem" or "host.pem" or "host.key"] or [_, "ca.key"] => true,
        ["etcd", "ca.pem" or "host.pem" or "host.key"] => config.Ownership.OwnsEtcd,
        _ => false,
    };

    private (string Name, CredentialRole) ParseReader(string line)
    {
        if (line.Split('=', StringSplitOptions.TrimEntries) is [{ Length: > 0 } name, var text]
            && Enum.TryParse<CredentialRole>(text, ignoreCase: true, out var role)
            && role is CredentialRole.Reader or CredentialRole.Observer)
        {
            return (name, role);
        }

        throw new PgClusterException(
            Reason.InvalidConfiguration, $"{ReadersFile} has the line {TomlText.Quote(line)}; expected NAME=Reader or NAME=Observer");
    }
}
