using System.ComponentModel;
using System.Globalization;
using System.Net;

namespace PgCluster.Adapters.VirtualAddress;

/// <summary>
/// Executes the agent's requests about the virtual address that need network capabilities. It reads the address from its own configuration,
/// so its caller cannot change any other address. A request is one line: the address, a verb, and its arguments. A response is one line
/// too.
/// </summary>
internal sealed class AddressHelper
{
    public const string Unit = "pgcluster-address.socket";
    public const string SocketPath = "/run/pgcluster-address.socket";

    /// <summary>The responses that are no error message.</summary>
    public const string Done = "done", Absent = "absent";

    private const int RetirementRounds = 10;

    private readonly IPEndPoint _endPoint;
    private readonly IPEndPoint[] _clientEndPoints;
    private readonly KernelAddress _address;

    public AddressHelper(ClusterConfig config)
    {
        _endPoint = EndPointOf(config);
        _clientEndPoints = ClientEndPointsOf(config);
        _address = new(_endPoint.Address, isRouted: config.VirtualAddress.Callback.Count > 0);
    }

    public static IPEndPoint EndPointOf(ClusterConfig config) => IPEndPoint.Parse(VirtualAddressConfig.EndPointOf(config)?.ToString()
        ?? throw new PgClusterException(Reason.InvalidConfiguration, "virtual_address.ip is not set"));

    /// <inheritdoc cref="VirtualAddressConfig.ClientPortsOf"/>
    public static IPEndPoint[] ClientEndPointsOf(ClusterConfig config) =>
        [.. VirtualAddressConfig.ClientPortsOf(config).Select(port => new IPEndPoint(EndPointOf(config).Address, port))];

    /// <summary>The helper's unit does not name a node, so the request chooses among the configured addresses.</summary>
    public static AddressHelper[] ForEachSite(ClusterConfig config) =>
    [
        .. config.SiteNames.Select(config.AtSite).Where(site => site.VirtualAddress.IsEnabled).DefaultIfEmpty(config)
            .Select(site => new AddressHelper(site)),
    ];

    /// <summary>
    /// A "hold" request that the helper ignores after this time. Its deadline is on a clock that all processes of a host share.
    /// </summary>
    public static string HoldWithin(TimeSpan limit) =>
        FormattableString.Invariant($"hold {Environment.TickCount64 + (long)limit.TotalMilliseconds}");

    public bool IsAddressedBy(string request) => request.StartsWith($"{_endPoint} ", StringComparison.Ordinal);

    public string Execute(string request)
    {
        try
        {
            // For example, "10.0.0.9:6432 hold 81500" has the verb hold and one argument.
            var words = request.Split(' ', StringSplitOptions.RemoveEmptyEntries);
            if (words is [_, var verb, .. var arguments] && IsAddressedBy(request))
            {
                return Execute(verb, arguments);
            }

            return $"the configuration file has the virtual address {_endPoint}; reload the agent";
        }
        catch (Exception e) when (e is Win32Exception or PgClusterException or FormatException or OverflowException)
        {
            return e is Win32Exception ? $"the kernel has refused a request for {_endPoint.Address}: {e.Message}" : e.Message;
        }
    }

    private string Execute(string verb, string[] arguments)
    {
        switch (verb)
        {
            case "check":
                // This throws if no network of the host has the address.
                _address.FindDevice();
                return HasCapabilities() ? Done : "the address helper lacks CAP_NET_ADMIN or CAP_NET_RAW";
            case "hold" when arguments is [var deadline] && long.Parse(deadline, CultureInfo.InvariantCulture) < Environment.TickCount64:
                // The deadline of HoldWithin has passed, so the address is neither added nor renewed.
                return Absent;
            case "hold":
                _address.Hold();
                return Done;
            case "release":
                return _address.Release() ? Done : Absent;
            case "retire":
                Retire();
                return Done;
            case "close":
                CloseClients();
                return Done;
            case "reset":
                Reset([.. arguments.Select(IPEndPoint.Parse).Where(client => client.AddressFamily == _endPoint.AddressFamily)]);
                return Done;
            default:
                return $"the address helper has no request '{verb}'";
        }
    }

    private void CloseClients()
    {
        foreach (var endPoint in _clientEndPoints)
        {
            new TcpSockets(endPoint).Close();
        }
    }

    /// <summary>The list does not say to which port a client is connected. A client ignores the reset of another connection.</summary>
    private void Reset(IPEndPoint[] clients)
    {
        foreach (var endPoint in _clientEndPoints)
        {
            ConnectionReset.Send(endPoint, clients);
        }
    }

    /// <summary>
    /// Resets the clients' connections, and then removes the address, because the kernel sends a reset only from an address that it has. A
    /// client may reconnect between its reset and the removal. The address is then added again for another round.
    /// </summary>
    private void Retire()
    {
        for (var round = 1; ; round++)
        {
            CloseClients();
            _address.Release();
            if (round == RetirementRounds || !_clientEndPoints.Any(endPoint => new TcpSockets(endPoint).Clients.Any()))
            {
                return;
            }

            _address.Hold();
        }
    }

    private static bool HasCapabilities()
    {
        // CAP_NET_ADMIN is bit 12 of the hexadecimal mask, and CAP_NET_RAW is bit 13.
        const long AdminAndRaw = (1 << 12) | (1 << 13);
        var effective = File.ReadLines("/proc/self/status").First(line => line.StartsWith("CapEff:", StringComparison.Ordinal));
        return (Convert.ToInt64(effective.Split('\t')[1], 16) & AdminAndRaw) == AdminAndRaw;
    }
}
