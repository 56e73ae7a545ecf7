using System.Text.Json;
using PgCluster.Engine.Managers.Patroni;

namespace PgCluster.Hosts;

/// <summary>What <see cref="PatroniScripts.Survey"/> reports of the Patroni on one host.</summary>
internal sealed class PatroniSurvey
{
    private readonly JsonElement _json;

    public PatroniSurvey(HostSurvey host)
    {
        Host = host;

        // Warnings may precede the result. After a failure, the last line is its cause.
        var last = host.Decode("patroni").Trim().Split('\n')[^1];
        try
        {
            _json = JsonElement.Parse(last);
        }
        catch (JsonException)
        {
            Error = last;
        }
    }

    public HostSurvey Host { get; }

    /// <summary>Why Patroni could not be read; null if it could. The facts of its configuration require that.</summary>
    public string? Error { get; }

    public int ProcessCount => Host.All("patroni").Count();

    /// <summary>The systemd service whose main process it is; null for none.</summary>
    public string? Unit => Host.All("patroni_unit").FirstOrDefault();

    /// <summary>The services that systemd stops together with that unit.</summary>
    public IEnumerable<string> Dependents => Host.All("patroni_dependent");

    /// <summary>The running programs that read Patroni's keys in etcd.</summary>
    public IEnumerable<string> KeyReaders => Host.All("patroni_reader").Distinct();

    public IEnumerable<string> BackupFiles => Host.All("backup_config");

    public long MajorVersion => _json.Number("major_version") ?? 0;

    public string Name => _json.Text("name") ?? "";

    public string Scope => _json.Text("scope") ?? "";

    /// <summary>The prefix of the cluster's keys in etcd, without a final slash.</summary>
    public string KeyPrefix =>
        "/" + string.Join('/', $"{_json.Text("namespace")}/{Scope}".Split('/', StringSplitOptions.RemoveEmptyEntries));

    /// <summary>The IP address at which the other members connect to the server.</summary>
    public string Address => _json.Text("address") is { } own && HostPort.IsHost(own) && !HostPort.IsLoopback(own) ? own : Host.Address;

    /// <summary>The address of the REST API, which load balancers check.</summary>
    public HostPort? Listen => HostPort.TryParse(_json.Text("listen") ?? "");

    public bool HasTls => _json.Flag("has_tls");

    /// <summary>True if the REST API accepts changes with the login in Patroni's own configuration.</summary>
    public bool AcceptsChanges => _json.Number("access") is 400 or 411;

    public bool IsCitus => _json.Flag("is_citus");

    public bool RequiresWatchdog => _json.Text("watchdog")?.ToUpperInvariant() is "REQUIRE" or "REQUIRED";

    public bool UsesSlots => _json.Flag("use_slots");

    /// <summary>The command line of each callback, by its event.</summary>
    public IReadOnlyDictionary<string, string> Callbacks =>
        _json.Child("callbacks").Properties().ToDictionary(callback => callback.Name, callback => callback.Value.ToString());

    public IEnumerable<string> Hooks => Texts(_json.Child("hooks"));

    public IEnumerable<string> ReplicaMethods => Texts(_json.Child("replica_methods"));

    public PatroniSettings Settings => PatroniSettings.Parse(_json.Child("dynamic"));

    public PatroniCluster Cluster => PatroniCluster.Parse(_json.Child("cluster"));

    /// <summary>The members of etcd that Patroni is configured with. Those on loopback get the address of the host.</summary>
    public IEnumerable<string> EtcdEndpoints => Texts(_json.Child("etcd").Child("endpoints"))
        .Select(text => Uri.TryCreate(text, UriKind.Absolute, out var url) ? url : null).OfType<Uri>()
        .Select(url => $"{url.Scheme}://{new HostPort(HostPort.IsLoopback(url.IdnHost) ? Address : url.IdnHost, url.Port)}");

    /// <summary>Patroni's login to etcd.</summary>
    public EtcdLogin EtcdLogin
    {
        get
        {
            var etcd = _json.Child("etcd");
            return new(
                etcd.Text("cacert") ?? "", etcd.Text("cert") ?? "", etcd.Text("key") ?? "", etcd.Text("username") ?? "",
                etcd.Text("password") ?? "");
        }
    }

    private static IEnumerable<string> Texts(JsonElement list) => list.Items().Select(item => item.ToString());
}
