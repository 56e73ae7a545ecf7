using Grpc.Core;
using PgCluster.Adapters.Certificates;
using PgCluster.Adapters.Notifications;
using PgCluster.Adapters.Postgres;
using PgCluster.Agent.Hosting;
using PgCluster.Engine.Configuration;
using PgCluster.Protos.V1;

namespace PgCluster.Agent.Services;

/// <summary>
/// What only this machine can say: of its certificates, its logs, and its way to the receivers. A proxy has no <paramref name="node"/>.
/// </summary>
internal sealed class DiagnosticsService(ClusterConfig config, NodeConfig? node, TimeProvider time) : Diagnostics.DiagnosticsBase
{
    private NodeConfig Self => node ?? throw new PgClusterException(Reason.NotSupportedHere, "this is a proxy; ask the agent of a node");

    public override Task<GetCertificatesResponse> GetCertificates(GetCertificatesRequest request, ServerCallContext context) =>
        Task.FromResult(new GetCertificatesResponse
        {
            Files =
            {
                CertificateFiles.Read(config).Select(
                    f => new CertificateFile { Option = f.Option, ExpiresUnixMs = f.At.ToUnixTimeMilliseconds(), Problem = f.Problem })
            },
        });

    // On a thread of its own: those of the pool renew the lease.
    public override Task<GetLogResponse> GetLog(GetLogRequest request, ServerCallContext context) =>
        Task.Factory.StartNew(() => Read(request), context.CancellationToken, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    public override async Task<TestNotificationResponse> TestNotification(TestNotificationRequest request, ServerCallContext context)
    {
        var test = new ClusterEvent
        {
            Cluster = config.Name,
            Kind = ClusterEventKind.Current,
            Node = Self.Name,
            Evidence = $"a test from the agent of {Self.Name}; nothing has happened",
            ObservedAt = time.GetUtcNow(),
        };
        var error = config.Notifications.FirstOrDefault(n => n.Name == request.Name) is { } receiver
            ? (await new NotificationSender(time).SendAsync(receiver, test, context.CancellationToken)).Error
            : "this agent has no such receiver; add it to [[notifications]] on its host, and reload the agent";
        return new() { Error = error ?? "" };
    }

    private GetLogResponse Read(GetLogRequest request)
    {
        var (since, until) =
            (DateTimeOffset.FromUnixTimeMilliseconds(request.SinceUnixMs), DateTimeOffset.FromUnixTimeMilliseconds(request.UntilUnixMs));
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
                    $"the agent remembers its lines from {first.Time:u} on; journalctl -u pgcluster-supervise has earlier ones");
            }
        }

        answer.Lines.Add(lines.Select(
            line => new LoggedLine { UnixMs = line.Time.ToUnixTimeMilliseconds(), Level = line.Level, Message = line.Message }));
        return answer;
    }
}
