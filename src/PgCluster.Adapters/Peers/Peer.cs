using System.Net.Sockets;
using Grpc.Core;
using Grpc.Core.Interceptors;
using Grpc.Net.Client;
using PgCluster.Adapters.Grpc;
using PgCluster.Protos.Pgcm;

namespace PgCluster.Adapters.Peers;

/// <summary>
/// An agent or a keeper of ours at its address, or what is in its place yet: pgsql-cluster-manager's agent, at an address of its own and in
/// plain text. It is that where nobody listens for ours and the other one answers.
/// </summary>
/// <param name="address">host:port of ours.</param>
/// <param name="pgcm">Where pgsql-cluster-manager's service is; null for nowhere.</param>
/// <param name="options">How ours are connected to.</param>
internal sealed class Peer(string address, HostPort? pgcm, GrpcConnectionOptions options, TimeProvider time) : IDisposable
{
    private readonly TimeSpan _budget = options.ConnectTimeout;
    private readonly GrpcChannel _ours = GrpcConnection.Open(new Uri($"{(options.Tls is null ? "http" : "https")}://{address}"), options);
    private readonly GrpcChannel? _pgcm = pgcm is null ? null : GrpcConnection.Open(new Uri($"http://{pgcm}"), options with { Tls = null });
    private volatile bool _isPgcm;

    /// <summary>Whether pgsql-cluster-manager's could be there.</summary>
    public bool HasPgcm => _pgcm is not null;

    /// <summary>Whether it was pgsql-cluster-manager's when ours was last asked for.</summary>
    public bool IsPgcm => _isPgcm;

    /// <summary>The way to the services of ours.</summary>
    /// <param name="who">Who is there, in words, for errors.</param>
    /// <param name="unreachable">The reason when nobody answers.</param>
    public CallInvoker Ours(string who, Reason unreachable) =>
        _ours.Intercept(new PeerFailures(who, _ours.Target, unreachable, WasAnsweredAsync));

    /// <summary>The way to pgsql-cluster-manager's service.</summary>
    /// <inheritdoc cref="Ours"/>
    public CallInvoker Pgcm(string who, Reason unreachable)
    {
        var channel = _pgcm ?? throw new InvalidOperationException("the peer has no pgsql-cluster-manager address");
        return channel.Intercept(new PeerFailures(who, channel.Target, unreachable, (failure, _) =>
        {
            // It may be ours when it is back.
            _isPgcm &= failure is null || !failure.IsUnreachable();
            return Task.CompletedTask;
        }));
    }

    public void Dispose()
    {
        _ours.Dispose();
        _pgcm?.Dispose();
    }

    /// <summary>Whether nobody listens there: not one who is slow, or has the wrong certificate.</summary>
    private static bool IsRefused(Exception failure) =>
        failure is SocketException { SocketErrorCode: SocketError.ConnectionRefused }
        || (failure.InnerException is { } inner && IsRefused(inner));

    /// <summary>Finds out whether pgsql-cluster-manager's is there instead.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.ForeignAgent"/>: it is.</exception>
    private async Task WasAnsweredAsync(RpcException? failure, CancellationToken cancellationToken)
    {
        // Ours serves that address too while it lives, so that its answer alone says nothing.
        _isPgcm = failure is not null && IsRefused(failure) && await PgcmAnswersAsync(cancellationToken);
        if (_isPgcm)
        {
            throw new PgClusterException(
                Reason.ForeignAgent,
                $"no PgCluster agent listens at {_ours.Target}, but a pgsql-cluster-manager agent listens at {_pgcm!.Target}",
                failure);
        }
    }

    private async Task<bool> PgcmAnswersAsync(CancellationToken cancellationToken)
    {
        if (_pgcm is null)
        {
            return false;
        }

        try
        {
            var client = new Failover.FailoverClient(_pgcm);
            var answer = await GrpcConnection.WithinAsync(
                _budget, time, call => client.health_checkAsync(new Empty(), call), null, cancellationToken);
            return answer.Status == HealthCheckResponse.Types.Status.Healthy;
        }
        catch (RpcException)
        {
            return false;
        }
    }
}
