using System.ComponentModel;
using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using PgCluster.Adapters.Certificates;
using PgCluster.Adapters.Clients;
using PgCluster.Adapters.Process;
using PgCluster.Engine.Features.Clients;
using PgCluster.Engine.Features.VirtualAddress;

namespace PgCluster.Adapters.VirtualAddress;

/// <summary>The virtual address on a Linux host.</summary>
/// <param name="pooler">The pooler of this node; null for none.</param>
internal sealed class AddressHost(ClusterConfig config, NodeConfig node, PoolerConfig? pooler, IClusterPeers peers, TimeProvider time)
    : IAddressHost, IDisposable
{
    private static readonly TimeSpan HelperCheckInterval = TimeSpan.FromSeconds(5);

    private readonly IPEndPoint _endPoint = AddressHelper.EndPointOf(config);
    private readonly IPEndPoint[] _clientEndPoints = AddressHelper.ClientEndPointsOf(config);
    private readonly HelperConnection _helper = new(config, time);
    private long? _checkedAt;

    private string Ip => config.VirtualAddress.Ip;

    /// <summary>The program that clients reach at the address.</summary>
    private string Program => config.VirtualAddress.IsOnPrimary ? "server" : "pooler";

    public bool IsAssigned() =>
        IPGlobalProperties.GetIPGlobalProperties().GetUnicastAddresses().Any(own => own.Address.Equals(_endPoint.Address));

    public async Task CheckAsync(CancellationToken cancellationToken)
    {
        if (!Read(_endPoint, sockets => sockets.HasListener))
        {
            var setting = config.VirtualAddress.IsOnPrimary ? "listen_addresses = '*'" : "listen_addr = *";
            throw new PgClusterException(Reason.PoolerUnreachable, $"its {Program} would not listen at {_endPoint}; it needs {setting}");
        }

        if (KernelAddress.FindInterface(_endPoint.Address) is { OperationalStatus: OperationalStatus.Down } device)
        {
            throw new PgClusterException(Reason.PoolerUnreachable, $"its network interface {device.Name} has no link");
        }

        if (config.VirtualAddress.Callback is [['/', ..] program, ..] && !IsInstalled(program))
        {
            throw new PgClusterException(Reason.MissingProgram, $"its callback {program} does not exist");
        }

        if (_checkedAt is not { } at || time.GetElapsedTime(at) > HelperCheckInterval)
        {
            await _helper.RequestAsync("check", cancellationToken);
            _checkedAt = time.GetTimestamp();
        }
    }

    public Task<bool> HoldAsync(TimeSpan? within, CancellationToken cancellationToken) =>
        _helper.RequestAsync(within is { } limit ? AddressHelper.HoldWithin(limit) : "hold", cancellationToken);

    public async Task<bool> ReleaseAsync(CancellationToken cancellationToken) =>
        IsAssigned() && await _helper.RequestAsync("release", cancellationToken);

    public Task RetireAsync(CancellationToken cancellationToken) => _helper.RequestAsync("retire", cancellationToken);

    public string[] ListClients() =>
    [
        .. _clientEndPoints.SelectMany(endPoint => Read(endPoint, sockets => sockets.Clients.ToList()))
            .Select(client => client.ToString()).Order(StringComparer.Ordinal),
    ];

    public Task CloseClientsAsync(CancellationToken cancellationToken)
    {
        if (ListClients() is [])
        {
            return Task.CompletedTask;
        }

        return _helper.RequestAsync("close", cancellationToken);
    }

    public Task ResetAsync(IReadOnlyCollection<string> clients, CancellationToken cancellationToken) => _helper.RequestAsync(
        $"reset {string.Join(' ', clients.Select(text => IPEndPoint.TryParse(text, out var client) ? client : null))}", cancellationToken);

    public async Task<bool> AnswersAsync(CancellationToken cancellationToken)
    {
        try
        {
            using var socket = await KnownHost.Of(Ip).ConnectAsync(_endPoint.Port, cancellationToken);
            return true;
        }
        catch (SocketException e)
        {
            // A cloud's router may refuse the connection for an address that no host has.
            return e.SocketErrorCode == SocketError.ConnectionRefused && config.VirtualAddress.Callback.Count == 0;
        }
    }

    public Task RunCallbackAsync(bool holds, CancellationToken cancellationToken)
    {
        string[] words = [.. config.VirtualAddress.Callback, holds ? "on_acquire" : "on_release", Ip, config.Name];
        using var rights = ConfiguredRights.ToRun(words[0]);
        return ProgramRunner.RunCheckedAsync(
            new(words[0], words[1..]) { MayLeaveChildren = true }, Reason.InvalidConfiguration, config.Roles.HookTimeout, time,
            cancellationToken);
    }

    private static bool IsInstalled(string program)
    {
        using var rights = ConfiguredRights.ToRun(program);
        return File.Exists(program);
    }

    public async Task<string?> TryAsClientAsync(CancellationToken cancellationToken)
    {
        if (!await peers.PostgresAnswersAsync(Ip, _endPoint.Port, cancellationToken))
        {
            return $"no {Program} responds at the virtual address {_endPoint}";
        }

        return await FindCertificateFaultAsync(cancellationToken);
    }

    public async Task<string?> FindCertificateFaultAsync(CancellationToken cancellationToken)
    {
        HostPort local;
        if (config.VirtualAddress.IsOnPrimary)
        {
            local = new(node.Host, node.Port);
        }
        else if (pooler is not null)
        {
            local = new(pooler.Host, pooler.Port);
        }
        else
        {
            return null;
        }

        // Applications verify an external certificate for a DNS name. Only without one must it name the address.
        var name = config.Certificate is { IsExternal: true, Names: [var first, ..] } ? first : Ip;
        var why = await new ServedCertificates(config.Postgres.ConnectTimeout, time).WhyNotValidForAsync(local, name, cancellationToken);
        return why is null ? null : $"the {Program}'s certificate {why} for the virtual address {name}";
    }

    public async Task<ProbeResult> LogInAsync(CancellationToken cancellationToken)
    {
        await using var client = new ProbeClient(config.Postgres.PasswordFile, time);
        if (!client.HasPassword)
        {
            return ProbeRule.WithoutPassword;
        }

        return await client.QueryAsync(ProbeRoute.ToPrimaryAddress(config)!, cancellationToken);
    }

    public void Dispose() => _helper.Dispose();

    private static T Read<T>(IPEndPoint endPoint, Func<TcpSockets, T> read)
    {
        try
        {
            return read(new(endPoint));
        }
        catch (Win32Exception e)
        {
            throw new PgClusterException(
                Reason.NotSupportedHere, $"its kernel does not list TCP sockets (module tcp_diag): {e.Message}", e);
        }
    }
}
