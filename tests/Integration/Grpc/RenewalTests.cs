using Grpc.Core;
using PgCluster.Adapters.Grpc;
using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Grpc;

public sealed class RenewalTests
{
    [Fact]
    public async Task Server_and_client_reload_the_files_of_a_new_CA_while_running()
    {
        using var servers = new TestCertificates();
        using var clients = new TestCertificates();
        using var renewed = new TestCertificates();
        await using var server = await TestServer.StartAsync(servers.Server);
        using var channel = GrpcConnection.Open(server.Address, new GrpcConnectionOptions { Tls = clients.Client });

        Copy(renewed.Server, servers.Server);
        await Assert.ThrowsAsync<RpcException>(AskAsync);
        Copy(renewed.Client, clients.Client);
        await AskAsync();

        Task AskAsync() =>
            new Protos.Pgcm.Failover.FailoverClient(channel)
                .health_checkAsync(new(), cancellationToken: TestContext.Current.CancellationToken).ResponseAsync;

        static void Copy(GrpcTlsOptions from, GrpcTlsOptions to)
        {
            File.Copy(from.CaFile, to.CaFile, overwrite: true);
            File.Copy(from.CertFile!, to.CertFile!, overwrite: true);
            File.Copy(from.KeyFile!, to.KeyFile!, overwrite: true);
        }
    }
}
