using System.Text.Json;
using Grpc.Core;
using PgCluster.Adapters.Certificates;
using PgCluster.Adapters.Notifications;
using PgCluster.Adapters.Peers;
using PgCluster.Adapters.Postgres;
using PgCluster.Agent.Clients;
using PgCluster.Agent.Grpc;
using PgCluster.Agent.Hosting;
using PgCluster.Engine;
using PgCluster.Engine.Operations;
using PgCluster.Protos.V1;

namespace PgCluster.Agent.Services;

/// <summary>
/// Serves the gRPC requests for diagnostics that only this host can provide: its certificates, the checks of its poolers, the client
/// probes, its logs and notification tests. <paramref name="node"/> is null in a proxy, which has no PostgreSQL log and sends no test
/// notification.
/// </summary>
internal sealed class DiagnosticsService(
    ClusterConfig config, NodeConfig? node, IReadOnlyList<ControlledPooler> poolers, ClientWatches clients,
    Func<CancellationToken, Task<GrpcClusterPeers>> peers, TimeProvider time) : Diagnostics.DiagnosticsBase
{
    private NodeConfig Self =>
        node ?? throw new PgClusterException(Reason.NotSupportedHere, "a proxy does not support this call; send it to a node's agent");

    public override async Task<GetCertificatesResponse> GetCertificates(GetCertificatesRequest request, ServerCallContext context)
    {
        var ports = new ServedCertificates(config.Failover.HealthCheckTimeout / 2, time);

        // Besides the configured files, read the certificates that this host's poolers and PostgreSQL present on their ports.
        var served = await Task.WhenAll(poolers.Select(p => (Program: CertificateExpiry.PgBouncer, p.Config.Host, p.Config.Port))
            .Concat(node is null ? [] : [(Program: CertificateExpiry.Postgres, node.Host, node.Port)])
            .Select(port => ports.OfPostgresAsync(port.Program, new(port.Host, port.Port), context.CancellationToken)));
        List<CertificateExpiry> found = [.. CertificateFiles.Read(config), .. served.OfType<CertificateExpiry>()];
        if (config.Certificate.IsExternal)
        {
            found.Add(CertificateFiles.ReadExternal(config, node?.Name ?? poolers[0].Config.Name, found, time.GetUtcNow()));
        }

        return new()
        {
            Files =
            {
                found.Select(
                    f => new CertificateFile { Option = f.Option, ExpiresUnixMs = f.At.ToUnixTimeMilliseconds(), Problem = f.Problem })
            },
        };
    }

    public override async Task<CheckPoolerLoginsResponse> CheckPoolerLogins(CheckPoolerLoginsRequest request, ServerCallContext context)
    {
        var pooler = PoolerNamed(request.Pooler);
        var primary = (await peers(context.CancellationToken)).Settings(request.Primary);
        var checks = await pooler.Logins.RunAsync(primary, showsAccess: CallerAccess.MayOperate(context), context.CancellationToken);
        return new() { ChecksJson = JsonSerializer.Serialize(checks, EngineJson.Default.PreflightCheckArray) };
    }

    public override async Task<CheckPoolerDefectsResponse> CheckPoolerDefects(CheckPoolerDefectsRequest request, ServerCallContext context)
    {
        var checks = await PoolerNamed(request.Pooler).Defects.RunAsync(context.CancellationToken);
        return new() { ChecksJson = JsonSerializer.Serialize(checks.ToArray(), EngineJson.Default.PreflightCheckArray) };
    }

    public override async Task<GetClientsResponse> GetClients(GetClientsRequest request, ServerCallContext context)
    {
        if (request.Refresh)
        {
            await clients.RefreshAsync(context.CancellationToken);
        }

        return new() { ReportJson = JsonSerializer.Serialize(clients.Report, EngineJson.Default.ClientReport) };
    }

    private ControlledPooler PoolerNamed(string name) => poolers.FirstOrDefault(pooler => pooler.Config.Name == name)
        ?? throw new PgClusterException(Reason.PoolerNotFound, $"this process does not control a pooler named {name}");

    // Reading a large log blocks. It gets a dedicated thread, so that it cannot delay the lease renewal on the thread pool.
    public override Task<GetLogResponse> GetLog(GetLogRequest request, ServerCallContext context) =>
        Task.Factory.StartNew(() => Read(request), context.CancellationToken, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    public override async Task<TestNotificationResponse> TestNotification(TestNotificationRequest request, ServerCallContext context)
    {
        var test = new ClusterEvent
        {
            Cluster = config.Name,
            Kind = ClusterEventKind.Current,
            Node = Self.Name,
            Evidence = $"test notification from the agent of {Self.Name}; no action is needed",
            ObservedAt = time.GetUtcNow(),
        };
        var error = config.Notifications.FirstOrDefault(n => n.Name == request.Name) is { } receiver
            ? (await new NotificationSender(time).SendAsync(receiver, test, context.CancellationToken)).Error
            : "the receiver is not configured on this agent; add it to [[notifications]] on the agent's host, and reload the agent";
        return new() { Error = error ?? "" };
    }

    private GetLogResponse Read(GetLogRequest request)
    {
        var since = DateTimeOffset.FromUnixTimeMilliseconds(request.SinceUnixMs);
        var until = DateTimeOffset.FromUnixTimeMilliseconds(request.UntilUnixMs);
        var answer = new GetLogResponse();
        IEnumerable<LogLine> lines;
        if (request.OfPostgres)
        {
            var reader = new ServerLogReader(time.LocalTimeZone);
            lines = reader.Read(ServerLogFile.InUse(config.Name, Self), Self.DataDirectory, since, until);
            answer.Notes.Add(reader.Notes);
        }
        else
        {
            var recent = RecentLog.OfProcess.Read();
            lines = recent.Where(line => line.Time >= since && line.Time <= until);
            if (recent is [var first, ..] && first.Time > since)
            {
                answer.Notes.Add(
                    $"the agent's log in memory starts at {first.Time:u}; for earlier lines, run journalctl -u pgcluster-supervise");
            }
        }

        answer.Lines.Add(lines.Select(
            line => new LoggedLine { UnixMs = line.Time.ToUnixTimeMilliseconds(), Level = line.Level, Message = line.Message }));
        return answer;
    }
}
