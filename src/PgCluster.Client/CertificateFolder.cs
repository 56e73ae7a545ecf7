using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using PgCluster.Adapters.Certificates;
using PgCluster.Adapters.Grpc;
using PgCluster.Adapters.Process;
using PgCluster.Engine.Access;

namespace PgCluster.Client;

/// <summary>A host or user that needs a certificate.</summary>
/// <param name="Name">The name of its folder, and its default common name.</param>
/// <param name="Role">Its role according to the configuration.</param>
/// <param name="Hosts">The addresses at which it serves.</param>
internal sealed record CertificateHolder(string Name, string Role, IReadOnlyList<string> Hosts)
{
    /// <summary>The certificate's common name.</summary>
    public string Subject { get; init; } = Name;
}

/// <summary>
/// Issues a cluster's certificates into a folder. The folder has the CA (ca.pem and ca.key), and a subfolder for each host or user with
/// ca.pem, host.pem and host.key.
/// </summary>
internal sealed class CertificateFolder(ClusterConfig config, string path, TimeProvider time)
{
    /// <inheritdoc cref="CertificateAuthority.DefaultDays"/>
    public const int DefaultDays = CertificateAuthority.DefaultDays;

    private const UnixFileMode Private = UnixFileMode.UserRead | UnixFileMode.UserWrite;
    private const UnixFileMode Public = Private | UnixFileMode.GroupRead | UnixFileMode.OtherRead;

    private readonly ClusterConfig _config = config;
    private readonly string _caFile = Path.Combine(path, "ca.pem");
    private readonly string _caKeyFile = Path.Combine(path, "ca.key");

    public CertificateFolder(string configFile, string path, TimeProvider time)
        : this(ClusterConfiguration.Load(configFile, null).Config, path, time)
    {
    }

    /// <summary>The hosts and operators of the configuration, and <paramref name="readers"/>: each a name, or name=host.</summary>
    /// <exception cref="PgClusterException">
    /// <see cref="Reason.InvalidArgument"/>: a name is invalid, or a reader could do more than read.
    /// </exception>
    public IReadOnlyList<CertificateHolder> Holders(IEnumerable<string> readers)
    {
        // The daemons of a machine read one configuration file, so they share a certificate with all addresses of that machine.
        var hosts = _config.Nodes.Select(n => (n.Name, Hosts: new List<string> { n.Host, n.Agent.Host, n.Http.Host })).ToList();
        foreach (var pooler in _config.Poolers)
        {
            // A pooler belongs to the node that it names, or else to the machine that has its controller's address.
            var isOnNode = pooler.Node.Length > 0;
            var machine = hosts.Find(h => isOnNode ? h.Name == pooler.Node : h.Hosts.Contains(pooler.Keeper.Host));

            // Without a match, Find returns a tuple of nulls, and the pooler gets a certificate of its own.
            if (machine.Hosts is { } addresses)
            {
                addresses.AddRange(pooler.Host, pooler.Keeper.Host);
                var virtualAddress = _config.AtSite(_config.SiteOf(pooler)).VirtualAddress;
                if (isOnNode && virtualAddress.IsEnabled)
                {
                    addresses.Add(virtualAddress.Ip);
                }
            }
            else
            {
                hosts.Add((pooler.Name, [pooler.Host, pooler.Keeper.Host]));
            }
        }

        // Any node may become the primary, with or without a pooler.
        foreach (var node in _config.Nodes)
        {
            if (_config.AtSite(node.Site).VirtualAddress is { IsOnPrimary: true } address)
            {
                hosts.Find(h => h.Name == node.Name).Hosts.Add(address.Ip);
            }
        }

        // An external certificate has the DNS names instead.
        foreach (var (name, addresses) in hosts.Where(_ => !_config.Certificate.IsExternal))
        {
            addresses.AddRange(_config.Certificate.NamesOf(name));
        }

        hosts.AddRange(_config.Witnesses.Select(witness => (witness.Name, new List<string> { witness.Host })));
        CertificateHolder[] all =
        [
            .. hosts.Select(h => Holder(h.Name, h.Hosts)),
            .. _config.Tls.Operators.Except(hosts.Select(h => h.Name), StringComparer.OrdinalIgnoreCase).Select(name => Holder(name, [])),
            .. readers.Select(Reader),
        ];
        return all.CountBy(h => h.Name, StringComparer.OrdinalIgnoreCase).FirstOrDefault(name => name.Value > 1).Key is { } twice
            ? throw Refused($"two certificates would be named {twice}; give each host and reader a unique name", twice)
            : all;
    }

    /// <summary>
    /// Writes the missing certificates, and creates a CA if there is none. <paramref name="renew"/> replaces certificates, but never the
    /// CA.
    /// </summary>
    /// <exception cref="PgClusterException"><see cref="Reason.InvalidArgument"/>: the folder's contents cannot be used.</exception>
    /// <exception cref="IOException">A file cannot be written.</exception>
    public IReadOnlyList<ClusterCertificate> Issue(IReadOnlyList<CertificateHolder> holders, TimeSpan lifetime, bool renew)
    {
        var kept = holders.Where(h => !renew && File.Exists(FileOf(h, "host.pem"))).ToDictionary(h => h, h => Describe(h, isNew: false));
        using var authority = OpenAuthority();
        foreach (var holder in holders.Except(kept.Keys))
        {
            var (certificate, key) = authority.Issue(holder.Subject, holder.Hosts, lifetime);
            Write(FileOf(holder, "ca.pem"), File.ReadAllText(_caFile), Public);
            Write(FileOf(holder, "host.key"), key, Private);
            Write(FileOf(holder, "host.pem"), certificate, Public);
        }

        return [.. holders.Select(h => kept.GetValueOrDefault(h) ?? Describe(h, isNew: true))];
    }

    private CertificateHolder Holder(string name, IEnumerable<string> hosts)
    {
        // IP addresses are normalized. The wildcard addresses of listeners are left out, because no client connects to them.
        string[] servedHosts =
        [
            .. hosts.Select(h => IPAddress.TryParse(h, out var address) ? address.ToString() : h)
                .Except(["0.0.0.0", "::"], StringComparer.OrdinalIgnoreCase)
        ];
        // The name is also that of a subfolder, which lies next to the CA's files.
        var isValid = name is { Length: > 0 and <= 64 } and not ("ca.pem" or "ca.key") && char.IsLetterOrDigit(name[0])
            && name.All(c => char.IsLetterOrDigit(c) || c is '.' or '-' or '_' or '@' or ' ');
        if (!isValid)
        {
            throw Refused(
                $"'{name}' is not a valid certificate name; expected up to 64 letters, digits, spaces and the characters . - _ @, "
                    + "beginning with a letter or digit",
                name);
        }

        return new CertificateHolder(name, CertificateRoles.Of(_config, [name, .. servedHosts]).ToString(), servedHosts);
    }

    private CertificateHolder Reader(string text)
    {
        var parts = text.Split('=', 2);
        var name = parts[0];
        var hosts = parts[1..];
        if (!hosts.All(HostPort.IsHost))
        {
            throw Refused($"'{text}' is not a valid reader; expected name or name=host", text);
        }

        var reader = Holder(name, hosts);
        if (reader.Role != nameof(CallerRole.Reader))
        {
            var remedy = CertificateRoles.AreApart(_config)
                ? "choose a name and a host that no node, pooler or operator uses"
                : "list the operators in tls.operators first";
            throw Refused($"the certificate of reader '{text}' would not be read-only; {remedy}", text);
        }

        return reader;
    }

    private CertificateAuthority OpenAuthority()
    {
        if (!File.Exists(_caFile) && !File.Exists(_caKeyFile))
        {
            if (Directory.Exists(path) && Directory.EnumerateDirectories(path).Any(below => File.Exists(Path.Combine(below, "host.pem"))))
            {
                throw Refused(
                    $"{path} contains certificates but no CA; restore ca.pem and ca.key, or use an empty folder to create a new CA", path);
            }

            // A unique name distinguishes the CA from the one that it replaces.
            using var created = new CertificateAuthority(
                time, $"PgCluster {_config.Name[..Math.Min(_config.Name.Length, 40)]} {RandomNumberGenerator.GetHexString(8)}");
            Write(_caKeyFile, created.ExportKey(), Private, replace: false);
            Write(_caFile, created.Certificate, Public, replace: false);
        }

        var authority = Load(_caFile, _caKeyFile, "restore ca.pem and ca.key, or use an empty folder to create a new CA");
        if (authority.NotAfter > time.GetUtcNow()
            && authority.Extensions.OfType<X509BasicConstraintsExtension>().Any(e => e.CertificateAuthority))
        {
            return new(time, authority);
        }

        authority.Dispose();
        throw Refused($"{_caFile} has expired or is not a CA certificate; use an empty folder to create a new CA", _caFile);
    }

    private ClusterCertificate Describe(CertificateHolder holder, bool isNew)
    {
        var file = FileOf(holder, "host.pem");
        var remedy = $"renew it with -Name '{holder.Name}' -Force (pgcluster: --name '{holder.Name}' --force)";
        using var certificate = Load(file, FileOf(holder, "host.key"), remedy);
        return holder.Hosts.Except(CertificateNames.Of(certificate), StringComparer.OrdinalIgnoreCase).FirstOrDefault() is { } missing
            ? throw Refused($"{file} is not valid for {missing}; {remedy}", file)
            : new(holder.Name, holder.Role, holder.Hosts, Path.Combine(path, holder.Name), certificate.NotAfter, isNew);
    }

    private string FileOf(CertificateHolder holder, string name) => Path.Combine(path, holder.Name, name);

    private static X509Certificate2 Load(string file, string keyFile, string remedy)
    {
        try
        {
            return X509Certificate2.CreateFromPemFile(file, keyFile);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or CryptographicException or ArgumentException)
        {
            throw Refused($"could not load {file} with the key {keyFile} ({e.Message}); {remedy}", file);
        }
    }

    private static void Write(string file, string text, UnixFileMode mode, bool replace = true)
    {
        var folder = Path.GetDirectoryName(file)!;
        var temporary = $"{file}.{Guid.NewGuid():n}";
        if (OperatingSystem.IsWindows())
        {
            Directory.CreateDirectory(folder);
        }
        else
        {
            Directory.CreateDirectory(folder, Private | UnixFileMode.UserExecute);
        }

        try
        {
            using (var stream = NewFile.Create(temporary, mode))
            {
                stream.Write(Encoding.UTF8.GetBytes(text));
                stream.Flush(flushToDisk: true);
            }

            File.Move(temporary, file, replace);
        }
        finally
        {
            File.Delete(temporary);
        }
    }

    private static PgClusterException Refused(string message, string target) => new(Reason.InvalidArgument, message) { Target = target };
}
