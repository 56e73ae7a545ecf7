using System.Net;
using System.Net.Sockets;
using Grpc.Core;
using Grpc.Health.V1;
using PgCluster.Adapters.Grpc;
using HealthClient = Grpc.Health.V1.Health.HealthClient;
using Status = Grpc.Health.V1.HealthCheckResponse.Types.ServingStatus;

namespace PgCluster.Tests.Integration.Grpc;

/// <summary>The gRPC health service, beside a service that it reports on.</summary>
public sealed class HealthServiceTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("", Status.Serving)]
    [InlineData("failover.Failover", Status.Serving)]
    [InlineData("grpc.health.v1.Health", Status.Serving)]
    [InlineData("failover.failover", Status.ServiceUnknown)]
    public async Task A_registered_service_is_SERVING_and_any_other_is_unknown(string service, Status expected)
    {
        await using var server = await TestServer.StartAsync();
        using var channel = GrpcConnection.Open(server.Address);
        var client = new HealthClient(channel);

        using var watch = client.Watch(new HealthCheckRequest { Service = service }, cancellationToken: Token);
        Assert.True(await watch.ResponseStream.MoveNext(Token));
        Assert.Equal(expected, watch.ResponseStream.Current.Status);
        if (expected == Status.Serving)
        {
            Assert.Equal(
                expected, (await client.CheckAsync(new HealthCheckRequest { Service = service }, cancellationToken: Token)).Status);
        }
        else
        {
            Assert.Equal(StatusCode.NotFound, (await Assert.ThrowsAsync<RpcException>(
                async () => await client.CheckAsync(new HealthCheckRequest { Service = service }, cancellationToken: Token))).StatusCode);
        }
    }

    [Fact]
    public async Task A_watch_stays_open_until_the_server_stops()
    {
        var server = await TestServer.StartAsync();
        using var channel = GrpcConnection.Open(server.Address);
        using var watch = new HealthClient(channel).Watch(new HealthCheckRequest(), cancellationToken: Token);
        Assert.True(await watch.ResponseStream.MoveNext(Token));

        var next = watch.ResponseStream.MoveNext(Token);
        await new HealthClient(channel).CheckAsync(new HealthCheckRequest(), cancellationToken: Token);
        Assert.False(next.IsCompleted);
        await server.DisposeAsync();
        Assert.True((await Assert.ThrowsAsync<RpcException>(() => next)).IsUnreachable());
    }

    [Fact]
    public async Task A_call_encoded_as_raw_bytes_is_answered()
    {
        var server = await TestServer.StartAsync();
        var address = IPEndPoint.Parse(server.Address.Authority);

        await HealthCheckCall.AskAsync(address);

        await server.DisposeAsync();
        await Assert.ThrowsAsync<SocketException>(() => HealthCheckCall.AskAsync(address));
    }
}
