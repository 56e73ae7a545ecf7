using System.Threading.Channels;
using Microsoft.Extensions.Logging;

namespace PgCluster.Engine.Poolers;

/// <summary>
/// Keeps one pooler pointed to the target in etcd, usually the primary. It renders the configuration, reloads it, and verifies the result,
/// because PgBouncer before 1.25 reports success for a RELOAD of an invalid file. Failures are retried forever, and a newer target replaces
/// an older one immediately. Missing or unreadable keys leave the pooler unchanged.
/// </summary>
internal sealed class PoolerFollower(
    string pooler, IPoolerConsole console, IPoolerConfig config, PoolerFollowerOptions options, TimeProvider timeProvider,
    ILogger<PoolerFollower> logger)
{
    // Every server has this database and tools connect to it, so it may be repointed together with the moved one.
    private const string MaintenanceDatabase = "postgres";

    // PgBouncer may be starting or restarting. Its absence is logged as an error only after this time.
    private static readonly TimeSpan StartupGrace = TimeSpan.FromMinutes(1);

    private readonly Lock _sync = new();
    private long? _failingSince;
    private (LogLevel Level, PoolerTarget Target, string Error)? _logged;
    private PoolerFollowerState _state = new();

    /// <summary>Called after every change of <see cref="State"/>.</summary>
    public Action Changed { private get; init; } = () => { };

    /// <summary>
    /// Keeps reloads apart, and is shared with the other classes that reload this pooler. Here, only a change of the standby for reads
    /// waits for it.
    /// </summary>
    public ReloadSpacing Spacing { private get; init; } = new(TimeSpan.Zero, timeProvider);

    public PoolerFollowerState State
    {
        get
        {
            lock (_sync)
            {
                return _state;
            }
        }
    }

    /// <summary>
    /// Runs until cancelled, or until <paramref name="values"/> ends and its last value is applied. An exception of
    /// <paramref name="values"/> is rethrown.
    /// </summary>
    /// <param name="values">The targets from etcd, oldest first: see <see cref="KeyedValueOperators.AsWantedTargets"/>.</param>
    /// <param name="cancellationToken">Stops the loop without an exception.</param>
    public async Task RunAsync(IAsyncEnumerable<WantedTarget> values, CancellationToken cancellationToken)
    {
        var newest = Channel.CreateBounded<WantedTarget>(new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropOldest });
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var pump = PumpAsync(values, newest.Writer, stop.Token);
        try
        {
            while (await newest.Reader.WaitToReadAsync(cancellationToken))
            {
                while (newest.Reader.TryRead(out var value))
                {
                    await ApplyUntilDoneOrNewerAsync(value, newest.Reader, cancellationToken);
                }
            }
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // A normal stop.
        }
        finally
        {
            await stop.CancelAsync();
            await pump;
        }
    }

    private static async Task PumpAsync(
        IAsyncEnumerable<WantedTarget> values, ChannelWriter<WantedTarget> newest, CancellationToken cancellationToken)
    {
        try
        {
            await foreach (var value in values.WithCancellation(cancellationToken))
            {
                newest.TryWrite(value);
            }

            newest.Complete();
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            newest.Complete();
        }
        catch (Exception exception)
        {
            newest.Complete(exception);
        }
    }

    private async Task ApplyUntilDoneOrNewerAsync(
        WantedTarget wanted, ChannelReader<WantedTarget> newest, CancellationToken cancellationToken)
    {
        Change(state => state with { SeenRevision = wanted.Revision, LastError = wanted.Problem });
        if (wanted.Target is not { } target)
        {
            PoolingLog.NothingToFollow(logger, pooler, wanted.Problem);
            return;
        }

        while (true)
        {
            using var round = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
            var newer = newest.WaitToReadAsync(round.Token).AsTask();
            var attempt = TryApplyAsync(wanted, target, round.Token);
            try
            {
                if (await WhenNewerAsync(newer, attempt))
                {
                    return;
                }

                // No newer value has arrived, so WhenNewerAsync has waited for the end of the attempt. This only takes its result.
                var isApplied = await attempt;
                if (isApplied)
                {
                    return;
                }

                var pause = Task.Delay(options.RetryInterval, timeProvider, round.Token);
                if (await WhenNewerAsync(newer, pause))
                {
                    return;
                }

                cancellationToken.ThrowIfCancellationRequested();
            }
            finally
            {
                // An attempt that a newer value has overtaken must end before the next one writes the configuration.
                await round.CancelAsync();
                await ((Task)attempt).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                await ((Task)newer).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    /// <summary>
    /// Returns true as soon as a newer value arrives. Otherwise returns false when the other task has ended, and does not throw its error.
    /// </summary>
    /// <param name="newer">Its result is true for a newer value, and false at the end of the values.</param>
    private static async Task<bool> WhenNewerAsync(Task<bool> newer, Task other)
    {
        if (await Task.WhenAny(newer, other) == newer && newer.IsCompletedSuccessfully && await newer)
        {
            return true;
        }

        await other.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return false;
    }

    private async Task<bool> TryApplyAsync(WantedTarget wanted, PoolerTarget target, CancellationToken cancellationToken)
    {
        var began = timeProvider.GetTimestamp();
        string error;
        var isAbsent = false;
        using var limit = new TimeLimit(options.PoolerTimeout, timeProvider, cancellationToken);
        var doing = "writing the PgBouncer configuration";
        try
        {
            // If only the standby for reads has changed, the reload is not urgent, and keeps its distance from the previous one.
            if (State.Target is { } last && last != target && last with { Reader = target.Reader } == target)
            {
                await Spacing.WaitForTurnAsync(limit.Token);
            }

            await config.WriteAsync(target, limit.Token);
            doing = "waiting for PgBouncer to respond to RELOAD";

            // The primary stays the same, so there is time to let a server login finish, which the reload could abort.
            if (State.Target?.Address == target.Address)
            {
                await ServerLoginWait.RunAsync(console, options.PoolerTimeout / 2, timeProvider, limit.Token);
            }

            var complaint = await console.ReloadAsync(limit.Token);
            Spacing.NoteReload();
            IReadOnlyList<PoolerDatabase> databases;
            while (true)
            {
                databases = await console.ShowDatabasesAsync(limit.Token);

                // The entries that do not show the new address yet; empty if all do. The read-only entries are checked after the others,
                // and must point to the standby for reads or, without one, to the primary.
                var mismatches = target.DescribeMismatches(databases) is { Length: > 0 } own
                    ? own
                    : new PoolerTarget(target.Reader ?? target.Address)
                        .DescribeMismatches(await console.ShowReadDatabasesAsync(limit.Token));
                if (mismatches.Length == 0)
                {
                    break;
                }

                doing =
                    $"waiting for PgBouncer to show the new address after RELOAD (unchanged: {mismatches}); check the PgBouncer log for "
                    + "configuration errors, and that the template has every database entry";
                await Task.Delay(options.ConfirmInterval, timeProvider, limit.Token);
            }

            _failingSince = null;
            _logged = null;
            PoolingLog.Followed(logger, pooler, target.ToString(), wanted.Revision, timeProvider.GetElapsedTime(began));
            doing = "validating the pending redirect of a database move";
            var objection = wanted.Announced is { } announced ? await ValidateRedirectAsync(announced, databases, limit.Token) : null;
            Change(state => state with
            {
                Target = target,
                Revision = wanted.Revision,
                AppliedAt = timeProvider.GetUtcNow(),
                LastError = null,
                Complaint = complaint is null
                    ? null
                    : $"PgBouncer loaded only part of its configuration ({complaint}); the PgBouncer log shows the invalid line",
                Rehearsed = wanted.Announced?.RunId,
                Objection = objection,
            });

            // Retry until PgBouncer has loaded the whole file, so that a corrected template is picked up automatically.
            return complaint is null;
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            throw;
        }
        catch (OperationCanceledException)
        {
            error = $"timed out after {options.PoolerTimeout} while {doing}";
        }
        catch (PgClusterException exception)
        {
            error = exception.Message;
            isAbsent = exception.Reason == Reason.PoolerUnreachable;
        }

        Change(state => state with { LastError = error });
        _failingSince ??= began;
        var level = isAbsent && timeProvider.GetElapsedTime(_failingSince.Value) < StartupGrace ? LogLevel.Warning : LogLevel.Error;
        if (_logged != (level, target, error))
        {
            _logged = (level, target, error);
            var address = target.ToString();
            PoolingLog.FollowFailed(logger, level, pooler, address, wanted.Revision, options.RetryInterval, error);
        }

        return false;
    }

    /// <summary>Validates a pending redirect before the cutover depends on it. Returns why it would fail; null if it would work.</summary>
    private async Task<string?> ValidateRedirectAsync(
        Redirect announced, IReadOnlyList<PoolerDatabase> databases, CancellationToken cancellationToken)
    {
        // A pooler points to one server, so another application's clients would be sent to a server that lacks their database.
        var keepsServer = announced is { InCluster: true, PointsOutsideCluster: false };
        var others = databases
            .Where(d => !d.IsConsole && d.Database != announced.SourceDatabase && d.Database != MaintenanceDatabase)
            .Select(d => d.Name)
            .ToArray();
        var objection = others.Length > 0 && !keepsServer
            ? $"the pooler also serves {string.Join(", ", others)}, which would be repointed together with {announced.SourceDatabase}; "
                + "give the other applications a pooler of their own, or use -Stop ReadOnly"
            : await config.ObjectionAsync(announced, cancellationToken);
        if (objection is null)
        {
            PoolingLog.Rehearsed(logger, pooler, announced.ToString(), announced.RunId);
        }
        else
        {
            PoolingLog.Objected(logger, pooler, announced.ToString(), announced.RunId, objection);
        }

        return objection;
    }

    private void Change(Func<PoolerFollowerState, PoolerFollowerState> change)
    {
        lock (_sync)
        {
            _state = change(_state);
        }

        Changed();
    }
}

/// <summary>The timing of <see cref="PoolerFollower"/>.</summary>
internal sealed record PoolerFollowerOptions
{
    /// <summary>The timeout of one attempt: render, reload and verify.</summary>
    public TimeSpan PoolerTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>Time from a failed attempt to the next.</summary>
    public TimeSpan RetryInterval { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>The time between two checks of where the pooler points.</summary>
    public TimeSpan ConfirmInterval { get; init; } = TimeSpan.FromMilliseconds(2);
}

/// <summary>How far a pooler has applied the target in etcd.</summary>
internal sealed record PoolerFollowerState
{
    /// <summary>What the pooler was last confirmed to point to; null before the first time.</summary>
    public PoolerTarget? Target { get; init; }

    /// <summary>Revision of <see cref="Target"/>; 0 before the first time.</summary>
    public long Revision { get; init; }

    /// <summary>When that was confirmed, by this process's clock; null before the first time.</summary>
    public DateTimeOffset? AppliedAt { get; init; }

    /// <summary>The newest revision seen, applied or not.</summary>
    public long SeenRevision { get; init; }

    /// <summary>The database move whose pending redirect was validated; null if none is pending.</summary>
    public Guid? Rehearsed { get; init; }

    /// <summary>Why that redirect would fail; null if it would work.</summary>
    public string? Objection { get; init; }

    /// <summary>
    /// PgBouncer's error for a configuration that it loaded only in part, although it points to the right server; null for none.
    /// </summary>
    public string? Complaint { get; init; }

    /// <summary>Why the newest revision is not applied; null if it is applied or in progress.</summary>
    public string? LastError { get; init; }
}
