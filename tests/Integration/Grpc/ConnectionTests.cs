using System.Net;
using System.Net.Sockets;
using Grpc.Core;
using Grpc.Core.Interceptors;
using Grpc.Net.Client;
using PgCluster.Adapters.Grpc;
using PgCluster.Adapters.Peers;
using PgCluster.Adapters.Process;
using PgCluster.Protos.Pgcm;
using PgCluster.Tests.Integration.Fixtures;
using PgCluster.Tests.Unit.Support;
using PgcmClient = PgCluster.Protos.Pgcm.Failover.FailoverClient;

namespace PgCluster.Tests.Integration.Grpc;

/// <summary>The behavior that PgCluster's channels and servers add to the gRPC library.</summary>
public sealed class ConnectionTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(Reason.LockHeld, StatusCode.Aborted)]
    [InlineData(Reason.PauseTimeout, StatusCode.DeadlineExceeded)]
    public async Task The_reason_of_an_error_reaches_the_caller(Reason reason, StatusCode status)
    {
        await using var server = await TestServer.StartAsync(
            migrate: _ => throw new PgClusterException(reason, "gehalten von pg01 – für 5 s"));
        using var channel = GrpcConnection.Open(server.Address);

        var error = await MigrateAsync(channel);

        Assert.Equal((status, "gehalten von pg01 – für 5 s", reason), (error.StatusCode, error.Status.Detail, GrpcReason.Find(error)));
    }

    [Fact]
    public async Task A_handshake_without_a_response_is_described_as_a_timeout()
    {
        using var silent = new TcpListener(IPAddress.Loopback, 0);
        silent.Start();
        using var channel = GrpcConnection.Open(
            new Uri($"https://{silent.LocalEndpoint}"), new() { ConnectTimeout = TimeSpan.FromMilliseconds(200) });

        var error = await MigrateAsync(channel);

        Assert.True(error.Describe() == "the connection attempt timed out", $"{error.Describe()}: {error}");
    }

    [Theory]
    [InlineData("Remove /srv/données,\nthen try again.")]
    [InlineData(null)]
    public async Task The_remedy_of_an_error_reaches_the_caller(string? remedy)
    {
        await using var server = await TestServer.StartAsync(
            migrate: _ => throw new PgClusterException(Reason.LockHeld, "no") { Remedy = remedy });
        using var channel = GrpcConnection.Open(server.Address);
        var peer = channel.Intercept(new PeerFailures("the agent", "here", Reason.AgentUnreachable, (_, _) => Task.CompletedTask));

        var error = await Assert.ThrowsAsync<PgClusterException>(
            async () => await new Protos.Pgcm.Failover.FailoverClient(peer)
                .migrateAsync(new(), cancellationToken: TestContext.Current.CancellationToken));

        Assert.Equal((Reason.LockHeld, remedy), (error.Reason, error.Remedy));
    }

    [Fact]
    public async Task An_unexpected_handler_exception_reveals_no_server_details()
    {
        await using var server = await TestServer.StartAsync(migrate: _ => throw new InvalidDataException("secret of the server"));
        using var channel = GrpcConnection.Open(server.Address);

        var error = await MigrateAsync(channel);

        Assert.Equal((StatusCode.Unknown, null), (error.StatusCode, GrpcReason.Find(error)));
        Assert.DoesNotContain("secret", error.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_first_call_after_a_peer_has_returned_succeeds()
    {
        using var ports = new LoopbackPorts();
        var port = ports.Take();
        var first = await TestServer.StartAsync(port: port);
        using var channel = GrpcConnection.Open(first.Address);
        await AskAsync(channel);
        await first.DisposeAsync();

        // Often enough that a channel which waits longer with each try would still be waiting.
        for (var i = 0; i < 20; i++)
        {
            Assert.True((await Assert.ThrowsAsync<RpcException>(() => AskAsync(channel))).IsUnreachable());
        }

        await using var second = await TestServer.StartAsync(port: port);
        await AskAsync(channel);
    }

    [Fact]
    public async Task A_call_to_a_silent_peer_times_out_regardless_of_the_system_clock()
    {
        using var mute = new TcpListener(IPAddress.Loopback, 0);
        mute.Start();
        using var channel = GrpcConnection.Open(new Uri($"http://{mute.LocalEndpoint}"));
        var time = new FakeTimeProvider();
        var limit = TimeSpan.FromHours(1);

        var call = GrpcConnection.WithinAsync(
            limit, time, options => new PgcmClient(channel).health_checkAsync(new Empty(), options), null, Token);
        Assert.False(call.IsCompleted);
        time.Advance(limit);

        Assert.Equal(StatusCode.DeadlineExceeded, (await Assert.ThrowsAsync<RpcException>(() => call)).StatusCode);
    }

    [Fact]
    public async Task A_caller_that_cancels_gets_a_cancellation_exception()
    {
        using var mute = new TcpListener(IPAddress.Loopback, 0);
        mute.Start();
        using var channel = GrpcConnection.Open(new Uri($"http://{mute.LocalEndpoint}"));
        using var caller = new CancellationTokenSource(TimeSpan.FromMilliseconds(50));

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => GrpcConnection.WithinAsync(
            TimeSpan.FromHours(1), TimeProvider.System, options => new PgcmClient(channel).health_checkAsync(new Empty(), options), null,
            caller.Token));
    }

    [Fact]
    public async Task Mutual_TLS_admits_only_certificates_of_the_same_CA()
    {
        using var ours = new TestCertificates(IPAddress.Loopback);
        using var theirs = new TestCertificates(IPAddress.Loopback);
        await using var server = await TestServer.StartAsync(ours.Server);
        using (var channel = GrpcConnection.Open(server.Address, new GrpcConnectionOptions { Tls = ours.Client }))
        {
            await AskAsync(channel);
        }

        foreach (var tls in new[] { ours.WithoutCertificate, theirs.Client with { CaFile = ours.CaFile }, theirs.Client, null })
        {
            using var channel = GrpcConnection.Open(server.Address, new GrpcConnectionOptions { Tls = tls });
            Assert.True((await Assert.ThrowsAsync<RpcException>(() => AskAsync(channel))).IsUnreachable());
        }
    }

    [Fact]
    public async Task A_certificate_for_another_host_is_refused()
    {
        using var elsewhere = new TestCertificates(IPAddress.Loopback);
        await using var server = await TestServer.StartAsync(elsewhere.Server, host: "127.0.0.2");
        using var channel = GrpcConnection.Open(server.Address, new GrpcConnectionOptions { Tls = elsewhere.Client });

        var error = await Assert.ThrowsAsync<RpcException>(() => AskAsync(channel));

        Assert.True(error.IsUnreachable());
        Assert.Contains("RemoteCertificateNameMismatch", error.Describe(), StringComparison.Ordinal);
    }

    private static async Task AskAsync(GrpcChannel channel) =>
        await new PgcmClient(channel).health_checkAsync(new Empty(), cancellationToken: Token);

    private static Task<RpcException> MigrateAsync(GrpcChannel channel) =>
        Assert.ThrowsAsync<RpcException>(async () => await new PgcmClient(channel).migrateAsync(new Empty(), cancellationToken: Token));
}
