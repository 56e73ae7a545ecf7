using System.Globalization;
using System.Net;
using System.Text;
using PgCluster.Engine.Features.Sites;

namespace PgCluster.Hosts;

/// <summary>A host's report about itself, as lines of <c>key=value</c>. Other lines, such as a login banner, are ignored.</summary>
/// <param name="askedAt">The workstation's time when the survey began.</param>
internal sealed class HostSurvey(SshTarget target, string report, DateTimeOffset askedAt)
{
    private readonly ILookup<string, string> _values = Parse(report);

    public SshTarget Target => target with { Name = Name };

    public string Name => target.Name ?? Value("hostname") ?? target.Host;

    /// <summary>Why the host could not be reached; null when it was.</summary>
    public string? Unreachable { get; init; }

    /// <summary>Why the login cannot become root; null when it can.</summary>
    public string? Unprivileged { get; init; }

    /// <summary>The address that the other nodes will use: the one that was given, else the one at which ssh arrived.</summary>
    public string Address => IPAddress.TryParse(target.Host, out _) ? target.Host : Value("address") ?? target.Host;

    public string System => Value("system") ?? "an unknown system";

    /// <summary>The distribution, and those from which it is derived, as in /etc/os-release.</summary>
    public IEnumerable<string> Families => _values["family"].SelectMany(family => family.Split(' '));

    public bool HasSystemd => Value("systemd") is not null;

    /// <summary>True for an x86 processor without SSE 4.2, on which pgcluster cannot start.</summary>
    public bool HasOldProcessor => Value("old_processor") is not null;

    public string Architecture => Value("architecture") ?? "unknown";

    /// <summary>How far the host's clock is ahead of the workstation's, including the time of the login.</summary>
    public TimeSpan? ClockOffset => Number(Value("time")) is { } seconds ? DateTimeOffset.FromUnixTimeSeconds(seconds) - askedAt : null;

    /// <summary>The surveyed packages that the host's repositories offer.</summary>
    public IEnumerable<(string Package, string Version)> Offers =>
        _values["offer"].Select(offer => offer.Split(' ')).Select(words => (words[0], words[^1]));

    /// <summary>The package of the version of PostgreSQL that the distribution would choose.</summary>
    public string? DefaultServerPackage => Value("default");

    public IEnumerable<int> ListeningPorts => _values["port"].Select(port => (int?)Number(port)).OfType<int>().Distinct();

    /// <summary>The surveyed paths that have content.</summary>
    public IEnumerable<string> UsedPaths => _values["used"];

    /// <summary>The servers that are registered with the distribution, running or not, with their ports.</summary>
    public IEnumerable<(string Name, int Port)> Instances =>
        _values["instance"].Select(line => line.Split(' ')).Where(words => words.Length == 2)
            .Select(words => (words[0], (int)(Number(words[1]) ?? 0)));

    /// <summary>The version of the installed package pgcluster; null when there is none.</summary>
    public string? PackageVersion => Value("package");

    /// <summary>The SHA-256 of the last package that a workstation installed.</summary>
    public string? PackageHash => Value("package_hash");

    /// <summary>The host's memory, or the lower limit of its container.</summary>
    public long MemoryBytes => _values["memory"].Select(Number).Min() ?? 0;

    /// <summary>The size of the file system for the WAL of a new server.</summary>
    public long DiskBytes => Number(Value("disk")?.Trim()) ?? 0;

    public long SharedBufferBytes => Number(Value("buffers")) ?? 0;

    public IReadOnlyList<string> Tablespaces => [.. _values["tablespace"]];

    /// <summary>The directory to which the running server's pg_wal is a link; null for none.</summary>
    public string? WalDirectory => Value("wal");

    public bool HasArchivingOff => Value("archive") == "off";

    public bool IsDelayedStandby => Number(Value("delay")) > 0;

    /// <summary>The name of each user, by its id.</summary>
    public ILookup<long?, string> Users => _values["user"].Select(user => user.Split(':')).ToLookup(u => Number(u[^1]), u => u[0]);

    public long? PostgresUserId => Users.FirstOrDefault(user => user.Contains("postgres"))?.Key;

    /// <summary>The mount point of the backup repository; null when not even its parent directory exists.</summary>
    public string? RepositoryMount => Value("repository_mount");

    /// <summary>The id of the user that owns the stanza's archive; null when there is none.</summary>
    public long? StanzaOwner => Number(Value("stanza_owner"));

    /// <summary>The content of the stanza's archive.info; empty when it cannot be read.</summary>
    public byte[] StanzaInfo => Convert.FromBase64String(Value("stanza_info") ?? "");

    /// <summary>The host's own addresses with their prefix lengths. They are surveyed only for a virtual address.</summary>
    public IEnumerable<string> Networks => _values["network"];

    public bool HasVirtualAddressConfigured => Value("virtual_address") is not null;

    /// <summary>The hardware address that answers for a new virtual address; null for none.</summary>
    public string? VirtualAddressOwner => Value("virtual_address_owner");

    /// <summary>The program of virtual_address.callback, if the host cannot run it.</summary>
    public string? MissingCallback => Value("missing_callback");

    /// <summary>The text of the host's cluster.toml; empty if it has none.</summary>
    public string ConfigText => Decode("configuration");

    /// <summary>The running server's ssl_cert_file; null without TLS.</summary>
    public string? ServerCertificateFile => Value("certificate_file");

    /// <summary>The absolute paths in the running server's settings without which it does not start.</summary>
    public IEnumerable<string> ServerFiles => _values["server_file"];

    public string ArchiveCommand => Value("archive_command") ?? "";

    /// <summary>The certificates in the host's certificate.cert_file; empty if it has none.</summary>
    public string ExternalCertificate => Decode("external");

    /// <summary>The certificates in the file that the host's present configuration names as certificate.ca_file.</summary>
    public string ExternalAuthorities => Decode("external_ca");

    /// <summary>The members of an external etcd to which the host cannot connect.</summary>
    public IEnumerable<string> ClosedEndpoints => _values["closed_endpoint"];

    public IEnumerable<string> MissingFiles => _values["missing_file"];

    /// <summary>The host's own addresses. Like the next two properties, they are surveyed only for a prepared file.</summary>
    public IEnumerable<string> OwnAddresses => _values["own_address"];

    /// <summary>The character set of the surveyed locale; null if the host lacks that locale.</summary>
    public string? LocaleCharset => Value("locale_charset");

    /// <summary>The distribution's list of locales, if the host lacks the surveyed one.</summary>
    public IEnumerable<string> OfferedLocales => _values["offered_locale"];

    public DirectorySurvey DirectoryAt(string path) => new(path, _values["directory"]);

    public EtcdSurvey Etcd { get; } = new(report);

    public bool RestrictsEtcdPeers => Value("peers") is not null;

    /// <summary>The content of a certificate file below /etc/pgcluster, such as tls/ca.pem; empty when it does not exist.</summary>
    public string Pem(string file) => Decode(file);

    /// <summary>The servers that the user postgres can connect to over their Unix sockets.</summary>
    public IReadOnlyList<RunningServer> Servers => [.. _values["server"].Select(RunningServer.Parse).OfType<RunningServer>()];

    public IEnumerable<string> Databases => _values["database"];

    public IEnumerable<string> Roles => _values["role"];

    public IEnumerable<string> RolesWithMd5Password => _values["md5"];

    /// <summary>The revision of the cluster directory from which the host last took an order; null if it has recorded none.</summary>
    public string? Revision => Value("revision");

    /// <summary>The etcd of the last forced move, which the host's cluster.toml may not name yet; null for none.</summary>
    public StoreLocation? Store => StoreLocation.FromJson(Value("store"));

    /// <summary>The values by key. A line without a value is ignored, so an empty value reads as missing.</summary>
    public static ILookup<string, string> Parse(string lines) => lines.Split('\n').Select(line => line.TrimEnd('\r').Split('=', 2))
        .Where(pair => pair is [_, { Length: > 0 }]).ToLookup(pair => pair[0], pair => pair[1], StringComparer.Ordinal);

    /// <summary>The text of a value in base64; empty if it is missing.</summary>
    public string Decode(string key) => Encoding.UTF8.GetString(Convert.FromBase64String(Value(key) ?? ""));

    /// <summary>A file of <see cref="HostScripts.ReadFiles"/>; empty if it was not read.</summary>
    public string ContentOf(string file) => Encoding.UTF8.GetString(Convert.FromBase64String(
        _values["content"].Select(line => line.Split('|', 2)).FirstOrDefault(fields => fields[^1] == file)?[0] ?? ""));

    public IEnumerable<string> All(string key) => _values[key];

    private string? Value(string key) => _values[key].FirstOrDefault();

    private static long? Number(string? text) =>
        long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var number) ? number : null;
}

/// <summary>The facts that a running PostgreSQL server reports.</summary>
internal sealed record RunningServer(
    int Port, int Version, bool IsPrimary, string SystemIdentifier, string DataDirectory, string ConfigFile)
{
    /// <summary>The configuration file where it is outside the data directory, so that a base backup lacks it; otherwise null.</summary>
    public string? SeparateConfigFile => ConfigFile.StartsWith(DataDirectory + "/", StringComparison.Ordinal) ? null : ConfigFile;

    /// <summary>Parses the value of a "server" line of <see cref="HostScripts.Survey"/>; null if it is malformed.</summary>
    public static RunningServer? Parse(string line) =>
        line.Split('|') is [var port, var version, var recovery, var system, var data, var config]
        && int.TryParse(port, CultureInfo.InvariantCulture, out var portNumber)
        && int.TryParse(version, CultureInfo.InvariantCulture, out var number)
            ? new(portNumber, number / 10000, recovery == "f", system, data, config)
            : null;
}
