using System.Text.RegularExpressions;
using PgCluster.Adapters.PgBouncer;
using PgCluster.Adapters.Process;
using PgCluster.Engine.Access;
using PgCluster.Engine.Features.Clients;
using PgCluster.Engine.Poolers;

namespace PgCluster.Adapters.Clients;

/// <summary>Samples the errors, waits and activity of a pooler's clients, from PgBouncer's log and its admin console.</summary>
internal sealed partial class PoolerTraffic(ClusterConfig config, PoolerConfig pooler, PgBouncerConsole console, TimeProvider time)
    : IPoolerTraffic
{
    // A shorter wait for a server connection is no fault while the pool makes progress. It is normal for a batch job with more workers than
    // connections.
    private const int LongWaitSeconds = 5;

    private const string ErrorMark = " pooler error: ";

    private static readonly TimeSpan SettingsLifetime = TimeSpan.FromSeconds(10);

    private readonly LogFollower _log = new(ErrorMark);
    private Dictionary<ClientKey, string> _lastRequests = [];
    private (PoolerSetup Setup, long At)? _settings;

    /// <summary>The name for which the probe verifies an external certificate; null if the configuration has none.</summary>
    private string? ExternalName => config.Certificate.NamesOf(pooler.HostName) is [var name, ..]
        ? name
        : null;

    /// <summary>Null for a line that is no error for an application's client.</summary>
    public static ClientError? Parse(string line)
    {
        if (ErrorLine().Match(line) is not { Success: true, Groups: var fields })
        {
            return null;
        }

        var database = fields["database"].Value.Replace("(nodb)", "", StringComparison.Ordinal);
        var client = new ClientKey(database, fields["role"].Value.Replace("(nouser)", "", StringComparison.Ordinal));
        return IsOwn(client) ? null : PoolerErrors.Classify(client, fields["message"].Value);
    }

    public async Task<PoolerSample> SampleAsync(CancellationToken cancellationToken)
    {
        var (databases, pools, servers) = await console.ShowTrafficAsync(cancellationToken);
        if (_settings is not { } known || time.GetElapsedTime(known.At) > SettingsLifetime)
        {
            _settings = (await console.ShowConfigAsync(cancellationToken), time.GetTimestamp());
        }

        var counts = new ErrorCounts();
        var isBusy = CountPools(counts, pools, servers);
        var entries = console.ReadEntries();
        var setup = _settings.Value.Setup;
        var gap = ReadLog(counts, setup);
        if (gap is not null)
        {
            // The next sample reads the settings again, so that an operator's correction takes effect at once.
            _settings = null;
        }

        var traffic = counts.ToSample(gap);
        if (isBusy)
        {
            traffic = traffic with { Work = await ReadWorkAsync(cancellationToken) };
        }

        return new(traffic, FindRoute(ConsoleRows.Databases(databases), entries, setup))
        {
            IsBusy = isBusy,
            FollowsLogins = entries.FollowsLogins(pooler),
        };
    }

    private static bool IsOwn(ClientKey client) => client.Role == ProbeRole.Name || client.Database == PoolerDatabase.ConsoleName;

    private static IEnumerable<(int Row, ClientKey Client)> RowsOf(QueryResult result) => Enumerable.Range(0, result.RowCount)
        .Select(row => (Row: row, Client: new ClientKey(result.Text(row, "database") ?? "", result.Text(row, "user") ?? "")))
        .Where(row => !IsOwn(row.Client));

    private async Task<Dictionary<string, DatabaseWork>> ReadWorkAsync(CancellationToken cancellationToken)
    {
        var transactions = await console.ShowTransactionsAsync(cancellationToken);
        return transactions.ToDictionary(database => database.Key, database => new DatabaseWork(database.Value, Writes: 0));
    }

    /// <summary>Returns true if any client is active.</summary>
    private bool CountPools(ErrorCounts counts, QueryResult pools, QueryResult servers)
    {
        // The time of each pool's latest request to the server. A pool has moved if that is later than in the previous sample.
        var requests = RowsOf(servers).GroupBy(row => row.Client, row => servers.Text(row.Row, "request_time") ?? "")
            .ToDictionary(pool => pool.Key, pool => pool.Max(StringComparer.Ordinal)!);
        var isBusy = false;
        foreach (var (row, client) in RowsOf(pools))
        {
            var hasMoved = string.CompareOrdinal(requests.GetValueOrDefault(client), _lastRequests.GetValueOrDefault(client)) > 0;
            var waiting = pools.Number(row, "cl_waiting");
            isBusy |= hasMoved || waiting > 0;
            if (hasMoved || waiting > 0 || pools.Number(row, "cl_active") > 0)
            {
                counts.NoteLogin(client);
            }

            if (hasMoved)
            {
                counts.NoteStatement(client, hasFailed: false);
            }

            var wait = pools.Number(row, "maxwait");
            if (wait >= LongWaitSeconds || (wait > 0 && !hasMoved))
            {
                counts.Add(new(client, ErrorKind.Fault, "they wait for a server connection"));
            }
        }

        _lastRequests = requests;
        return isBusy;
    }

    private EvidenceGap? ReadLog(ErrorCounts counts, PoolerSetup setup)
    {
        var file = setup.Setting("logfile");
        if (!file.StartsWith('/'))
        {
            return new("PgBouncer has no logfile with an absolute path", "run Update-PgCluster, or set logfile in the template");
        }

        if (setup.Setting("log_pooler_errors") == "0")
        {
            return new("log_pooler_errors is off", "set log_pooler_errors = 1 in the template");
        }

        try
        {
            using var rights = ConfiguredRights.OfOwner(pooler.ConfigFile);
            var sample = _log.Read(file);
            foreach (var line in sample.Lines)
            {
                counts.Add(Parse(line), sample.Weight);
            }

            return sample.Gap;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return new($"could not read PgBouncer's log: {e.Message}", "let the pooler's controller read that file");
        }
    }

    /// <summary>
    /// Chooses the database through which the client probe logs in; null if no entry points to the primary. It prefers postgres. In an
    /// application's database, the probe would compete for max_db_connections, keep DROP DATABASE waiting, and appear in logical decoding.
    /// </summary>
    private ProbeRoute? FindRoute(IEnumerable<PoolerDatabase> databases, PoolerEntries entries, PoolerSetup setup)
    {
        const string Preferred = "postgres";
        var own = databases.Where(one => one is { IsConsole: false, Host: not null } && entries.FollowsPrimary(one.Name)).ToList();
        if ((own.Find(one => one.Database == Preferred) ?? own.FirstOrDefault()) is not { } entry)
        {
            return null;
        }

        // No listed entry points to postgres, but the wildcard entry serves that name unless the template defines it otherwise.
        var usesWildcard = entry.Database != Preferred && entries.HasWildcard && !entries.Has(Preferred);
        return new(pooler.Host, pooler.Port, usesWildcard ? Preferred : entry.Name)
        {
            CaFile = FindAuthority(setup),
            CertifiedName = PresentsExternal(setup) ? ExternalName : null,
            Server = new(entry.Host!, entry.Port, usesWildcard ? Preferred : entry.Database),
        };
    }

    /// <summary>
    /// The CA file with which the probe verifies the pooler; empty for none. Unless one is configured, it is the cluster's CA if the pooler
    /// presents the host's certificate. That certificate names the controller's address, so the pooler must have the same one. An external
    /// certificate can be verified if it has a known name.
    /// </summary>
    private string FindAuthority(PoolerSetup setup)
    {
        if (pooler.CaFile.Length > 0 || setup.Setting("client_tls_sslmode") != "require")
        {
            return pooler.CaFile;
        }

        if (PresentsExternal(setup))
        {
            return ExternalName is null ? "" : config.Certificate.CaFile;
        }

        var presentsOwn = config.Tls.Enabled && setup.Setting("client_tls_cert_file") == config.Tls.CertFile;
        return presentsOwn && pooler.Host == pooler.Keeper.Host ? config.Tls.CaFile : "";
    }

    private bool PresentsExternal(PoolerSetup setup)
    {
        var file = setup.Setting("client_tls_cert_file");
        return config.Certificate.IsExternal && (file == config.Certificate.AcceptedFile || file == config.Certificate.CertFile);
    }

    [GeneratedRegex(@"^\S+ \S+ \S+ \[\d+\] WARNING C-\w+: (?<database>[^/]{0,63})/(?<role>.{0,128}?)@[^\s@]+ pooler error: (?<message>.*)")]
    private static partial Regex ErrorLine();
}
