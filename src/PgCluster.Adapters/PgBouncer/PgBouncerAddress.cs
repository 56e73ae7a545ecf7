using System.Globalization;
using System.Net;
using System.Net.Sockets;

namespace PgCluster.Adapters.PgBouncer;

/// <summary>The address of a PgBouncer.</summary>
/// <param name="Host">Host name or address; an absolute path is the directory of its Unix socket.</param>
/// <param name="Port">The listen_port, which is also part of the socket's name.</param>
internal sealed record PgBouncerAddress(string Host, int Port)
{
    /// <summary>The PEM file of the CA that verifies PgBouncer's certificate over TCP; empty to skip verification.</summary>
    public string CaFile { get; init; } = "";

    /// <summary>The DNS name for which that certificate must be valid; null for <see cref="Host"/>.</summary>
    public string? CertifiedName { get; init; }

    /// <summary>Called when the address has accepted a connection, before TLS and the login.</summary>
    public Action? OnConnected { get; init; }

    /// <summary>True when <see cref="Host"/> is a directory.</summary>
    public bool IsSocket => Host.StartsWith('/');

    public override string ToString() =>
        IsSocket ? SocketPath : string.Create(CultureInfo.InvariantCulture, $"{Host}:{Port}");

    internal EndPoint ToEndPoint()
    {
        if (IsSocket)
        {
            return new UnixDomainSocketEndPoint(SocketPath);
        }

        return IPAddress.TryParse(Host, out var address) ? new IPEndPoint(address, Port) : new DnsEndPoint(Host, Port);
    }

    internal string SocketPath => string.Create(CultureInfo.InvariantCulture, $"{Host.TrimEnd('/')}/.s.PGSQL.{Port}");
}
