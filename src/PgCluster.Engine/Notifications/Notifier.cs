using System.Text.Json;
using System.Threading.Channels;
using Microsoft.Extensions.Logging;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Events;
using PgCluster.Engine.Store;

namespace PgCluster.Engine.Notifications;

/// <summary>Takes a message to its receiver.</summary>
internal interface INotificationSender
{
    /// <summary>Tries once, within the receiver's timeout. Returns why it failed, without a secret; null when the receiver took it.</summary>
    Task<string?> SendAsync(NotificationConfig receiver, ClusterEvent happened, CancellationToken cancellationToken);
}

/// <summary>
/// Tells receivers what happens. Every agent runs one, because the news may be that the leader is gone: who gets a receiver's lock first sends and
/// writes that down, and when it fails or dies the next one does.
/// </summary>
internal sealed partial class Notifier(string node, ClusterConfig config, IClusterStore store, INotificationSender sender, TimeProvider time, ILogger logger)
{
    private const int MostWaiting = 1000;
    private static readonly TimeSpan StorePause = TimeSpan.FromSeconds(2);

    // A message that is on its way when the agent stops may finish, or another agent would send it again.
    private static readonly TimeSpan ToFinish = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan[] Pauses = [TimeSpan.Zero, TimeSpan.FromSeconds(2), TimeSpan.FromSeconds(10), TimeSpan.FromSeconds(60)];

    /// <summary>Works until it is cancelled.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var bounds = new BoundedChannelOptions(MostWaiting) { FullMode = BoundedChannelFullMode.DropOldest };
        var queues = config.Notifications.ToDictionary(r => r, r => Channel.CreateBounded<ClusterEvent>(bounds, dropped => LogGivenUp(r.Name, dropped.Kind, dropped.Evidence)));
        await Task.WhenAll([RepeatAsync(WatchAsync), .. queues.Select(q => RepeatAsync(() => TellNextAsync(q.Key, q.Value, cancellationToken)))])
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        async Task WatchAsync()
        {
            await foreach (var happened in new ClusterWatch(store, config, time) { SkipsNothing = true }.ReadAsync(cancellationToken).ConfigureAwait(false))
            {
                if (happened.Kind == ClusterEventKind.Gap)
                {
                    // What was missed is for the agents that saw it to tell.
                    return;
                }

                foreach (var (_, queue) in queues.Where(q => NotificationRule.Wants(q.Key, happened)))
                {
                    queue.Writer.TryWrite(happened);
                }
            }
        }

        async Task RepeatAsync(Func<Task> work)
        {
            string? said = null;
            while (!cancellationToken.IsCancellationRequested)
            {
                try
                {
                    await work().ConfigureAwait(false);
                    said = null;
                }
                catch (Exception e) when (!cancellationToken.IsCancellationRequested)
                {
                    // Whatever it is: the next event is to be told all the same.
                    if (said != e.Message)
                    {
                        LogInterrupted(said = e.Message);
                    }

                    await Task.Delay(StorePause, time, cancellationToken).ConfigureAwait(false);
                }
            }
        }
    }

    private async Task TellNextAsync(NotificationConfig receiver, ChannelReader<ClusterEvent> queue, CancellationToken cancellationToken)
    {
        var happened = await queue.ReadAsync(cancellationToken).ConfigureAwait(false);
        var key = $"/notified/{receiver.Name}/{happened.Kind}/{happened.Pooler ?? happened.Node}";
        var sent = false;
        for (var failures = 0; failures < Pauses.Length;)
        {
            await Task.Delay(Pauses[failures], time, cancellationToken).ConfigureAwait(false);
            try
            {
                var turn = await store.AcquireLockAsync($"/notifying/{receiver.Name}/", new(node, "a notification"), config.Leader.Ttl, config.Leader.Ttl + receiver.Timeout, cancellationToken)
                    .ConfigureAwait(false);
                await using var _ = turn.ConfigureAwait(false);
                var told = await store.GetAsync(key, cancellationToken).ConfigureAwait(false);
                if (!NotificationRule.IsNews(happened, EngineJson.Read(told?.Value, EngineJson.Default.ClusterEvent)))
                {
                    return;
                }

                using var late = new CancellationTokenSource(Timeout.InfiniteTimeSpan, time);
                using var stopping = cancellationToken.Register(() => late.CancelAfter(ToFinish));
                if (!sent && await sender.SendAsync(receiver, happened, late.Token).ConfigureAwait(false) is { } error)
                {
                    LogFailed(receiver.Name, happened.Kind, error);
                    failures++;
                    continue;
                }

                sent = true;
                await store.PutAsync(key, JsonSerializer.Serialize(happened, EngineJson.Default.ClusterEvent), null, late.Token).ConfigureAwait(false);
                LogTold(receiver.Name, happened.Kind);
                return;
            }
            catch (PgClusterException)
            {
                // etcd is away, or other agents are at it: no attempt is used up.
                await Task.Delay(StorePause, time, cancellationToken).ConfigureAwait(false);
            }
        }

        LogGivenUp(receiver.Name, happened.Kind, happened.Evidence);
    }

    [LoggerMessage(6001, LogLevel.Information, "{Receiver} was told of {Kind}")]
    private partial void LogTold(string receiver, ClusterEventKind kind);

    [LoggerMessage(6002, LogLevel.Warning, "{Receiver} could not be told of {Kind}: {Error}")]
    private partial void LogFailed(string receiver, ClusterEventKind kind, string error);

    [LoggerMessage(6003, LogLevel.Error, "This agent gives up telling {Receiver} of {Kind}: {Evidence}")]
    private partial void LogGivenUp(string receiver, ClusterEventKind kind, string evidence);

    [LoggerMessage(6004, LogLevel.Warning, "Notifications are interrupted: {Error}")]
    private partial void LogInterrupted(string error);
}
