using System.Diagnostics;
using System.Net;
using Grpc.Core;
using PgCluster.Adapters.Grpc;
using PgCluster.Protos.Pgcm;
using PgCluster.Tests.Integration.Fixtures;
using PgcmClient = PgCluster.Protos.Pgcm.Failover.FailoverClient;

namespace PgCluster.Tests.Integration.Grpc;

/// <summary>Our certificates and our reasons, with another implementation of gRPC and TLS at the other end.</summary>
public sealed class GrpcJsTests(GrpcJs js) : IClassFixture<GrpcJs>, IDisposable
{
    private readonly TestCertificates _ours = new(IPAddress.Loopback);
    private readonly TestCertificates _theirs = new(IPAddress.Loopback);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public void Dispose()
    {
        _ours.Dispose();
        _theirs.Dispose();
    }

    [Theory]
    [InlineData("ours", true)]
    [InlineData("none", false)]
    [InlineData("theirs", false)]
    public async Task Our_client_is_accepted_by_its_certificate(string shows, bool accepted)
    {
        js.Require();
        await using var server = await GrpcJs.StartServerAsync(_ours.Server);
        using var channel = GrpcConnection.Open(
            new Uri($"https://127.0.0.1:{server.Port}"), new GrpcConnectionOptions { Tls = Client(shows) });

        var call = new PgcmClient(channel).health_checkAsync(new Empty(), cancellationToken: Token).ResponseAsync;

        if (accepted)
        {
            Assert.Equal(HealthCheckResponse.Types.Status.Healthy, (await call).Status);
        }
        else
        {
            Assert.True((await Assert.ThrowsAsync<RpcException>(() => call)).IsUnreachable());
        }
    }

    [Theory]
    [InlineData("ours", 0)]
    [InlineData("none", (int)StatusCode.Unavailable)]
    [InlineData("theirs", (int)StatusCode.Unavailable)]
    public async Task Our_server_accepts_a_client_by_its_certificate(string shows, int status)
    {
        js.Require();
        await using var server = await TestServer.StartAsync(_ours.Server);

        Assert.Equal(status, (int)(await js.CallAsync(server.Address, "health_check", Client(shows)))["code"]!);
    }

    [Fact]
    public async Task A_reason_is_sent_as_a_status_message_and_a_trailer()
    {
        js.Require();
        await using var server = await TestServer.StartAsync(
            migrate: _ => throw new PgClusterException(Reason.LockHeld, "gehalten von pg01 – 100% sicher\nñ 日本 😀"));

        var seen = await js.CallAsync(server.Address, "migrate");

        Assert.Equal(
            ((int)StatusCode.Aborted, "gehalten von pg01 – 100% sicher\nñ 日本 😀", "LockHeld"),
            ((int)seen["code"]!, (string?)seen["details"], (string?)seen["reason"]));
    }

    [Fact]
    [Trait("Run", "all")]
    public async Task A_silent_server_is_unreachable_after_the_keepalive_timeout()
    {
        js.Require();
        await using var server = await GrpcJs.StartServerAsync(null);
        using var channel = GrpcConnection.Open(
            new Uri($"http://127.0.0.1:{server.Port}"),
            new GrpcConnectionOptions { KeepAliveTime = TimeSpan.FromSeconds(1), KeepAliveTimeout = TimeSpan.FromSeconds(1) });
        var client = new PgcmClient(channel);
        await client.health_checkAsync(new Empty(), cancellationToken: Token);
        using (var kill = Process.Start("kill", ["-STOP", $"{server.Id}"]))
        {
            await kill.WaitForExitAsync(Token);
        }

        Assert.True(
            (await Assert.ThrowsAsync<RpcException>(
                () => client.health_checkAsync(new Empty(), cancellationToken: Token).ResponseAsync.WaitAsync(Poll.Budget, Token)))
                .IsUnreachable());
    }

    private GrpcTlsOptions Client(string shows) => shows switch
    {
        "ours" => _ours.Client,
        "theirs" => _theirs.Client with { CaFile = _ours.CaFile },
        _ => _ours.WithoutCertificate,
    };
}
