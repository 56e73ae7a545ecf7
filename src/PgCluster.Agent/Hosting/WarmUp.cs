using System.Net;
using Grpc.Core;
using Grpc.Health.V1;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Hosting.Server.Features;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.DependencyInjection;
using PgCluster.Adapters.Grpc;
using PgCluster.Engine.Configuration;

namespace PgCluster.Agent.Hosting;

/// <summary>
/// Serves one call of each kind, on a port of loopback that nobody knows: what a process runs for the first time takes long, and the first clients of a successor have waited already.
/// </summary>
internal static class WarmUp
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(5);

    /// <summary>Returns when that is done, or cannot be: it is no reason not to start.</summary>
    public static async Task RunAsync(DaemonHandoff handoff, TimeProvider time, CancellationToken cancellationToken)
    {
        using var limit = new TimeLimit(Limit, time, cancellationToken);
        var port = new HostPort(IPAddress.Loopback.ToString(), 0);
        var server = DaemonServer.Create(port, port, new ClusterConfig { Name = "warm-up" }, handoff, time);
        await using (server.ConfigureAwait(false))
        {
            try
            {
                server.Serve();
                server.App.MapGet("/", static context => context.Response.CompleteAsync());
                await server.StartAsync().ConfigureAwait(false);
                server.Open();
                var addresses = server.App.Services.GetRequiredService<IServer>().Features.GetRequiredFeature<IServerAddressesFeature>().Addresses.Select(a => new Uri(a)).ToArray();
                using var channel = GrpcConnection.Open(addresses[0]);
                await new Health.HealthClient(channel).CheckAsync(new HealthCheckRequest(), cancellationToken: limit.Token).ConfigureAwait(false);
                using var http = new HttpClient();
                using var answer = await http.GetAsync(addresses[1], limit.Token).ConfigureAwait(false);
            }
            catch (Exception e) when (e is IOException or RpcException or HttpRequestException or OperationCanceledException)
            {
                cancellationToken.ThrowIfCancellationRequested();
            }
        }
    }
}
