namespace PgCluster.Engine.Features.Clients;

/// <summary>
/// Samples the errors that the clients of one pooler get, and probes the pooler as a client. The probe commits only while clients are
/// active, after a failed probe, or on request. Any commit would make an idle cluster archive a WAL segment in every archive_timeout.
/// </summary>
internal sealed class PoolerWatch(
    string pooler, IPoolerTraffic traffic, IProbeClient client, Func<bool> isPaused, Func<ProbeRoute, bool> isNode, TimeProvider time)
{
    private static readonly TimeSpan IdleSampleInterval = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan RequestInterval = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(10);

    private static readonly ProbeResult Overdue = new(ProbeOutcome.Unavailable, "the controller has stopped probing")
    {
        Remedy = "check the disk of PgBouncer's log, and the controller's log",
    };

    private readonly FailureLedger _ledger = new($"pooler {pooler}", time);
    private readonly ClientProbe _probe = new(pooler, client, isPaused, isNode, time);
    private volatile TaskCompletionSource _wake = new();
    private volatile ProbeResult? _addressResult;
    private volatile bool _consoleResponds;
    private PoolerSample? _sample;
    private long? _requestedAt;
    // True if a sample since the last probe has shown active clients.
    private bool _wasBusy;

    public ClientEvidence Evidence => _ledger.Evidence;

    /// <summary>A success does not count once the next probe is overdue.</summary>
    public ProbeStatus Status
    {
        get
        {
            var status = _probe.Status with { Address = _addressResult };
            var isOutdated = status.Result.IsSuccess && Age(_probe.BeganAt) > ProbeTiming.Idle + ProbeTiming.Verdict;
            return isOutdated ? status with { Result = Overdue } : status;
        }
    }

    /// <summary>True if a probe has only just committed, and none has failed recently.</summary>
    public bool IsProven => _probe.Status.Result.Outcome == ProbeOutcome.Committed && Age(_probe.BeganAt) < ProbeTiming.Timeout
        && Age(_probe.FailedAt) > ProbeTiming.Recovery;

    /// <summary>True while this pooler has the virtual address, whose move depends on the probe.</summary>
    public bool HoldsAddress { get; set; }

    /// <summary>True if no probe has begun since the latest request.</summary>
    private bool IsRequested => _requestedAt is { } at && !(_probe.BeganAt >= at);

    /// <summary>Asks for a probe that commits, without waiting for it.</summary>
    public void Request()
    {
        _requestedAt = time.GetTimestamp();
        _wake.TrySetResult();
    }

    /// <summary>Waits for a new probe that commits. A failure is probed again until it has lasted.</summary>
    public async Task RefreshAsync(CancellationToken cancellationToken)
    {
        var askedAt = time.GetTimestamp();
        Request();
        await time.WaitWhileAsync(() => !IsDecided() && Age(askedAt) < ProbeTiming.Verdict, PollInterval, cancellationToken);

        bool IsDecided() => _probe.BeganAt >= askedAt && (!_probe.Status.Result.IsFailure || _probe.Status.FailingSince is not null);
    }

    /// <inheritdoc cref="ProbeRule.TakesClients"/>
    public async Task<bool> TakesClientsAsync(CancellationToken cancellationToken)
    {
        // A controller that has just replaced its predecessor must not report a working pooler as down.
        var askedAt = time.GetTimestamp();
        await time.WaitWhileAsync(() => _probe.BeganAt is null && Age(askedAt) < ProbeTiming.Timeout, PollInterval, cancellationToken);
        var status = Status;
        return status.Result != Overdue && ProbeRule.TakesClients(status, _consoleResponds);
    }

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            var wake = _wake = new(TaskCreationOptions.RunContinuationsAsynchronously);
            var responds = await SampleAsync(cancellationToken);
            _consoleResponds = responds;
            var commits = _wasBusy || _probe.Status.Result.IsFailure || IsRequested;

            // Probe on request, when the console is silent, or when the interval is over. The margin keeps a pass that comes slightly early
            // from postponing the probe by a whole pass.
            if (IsRequested || !responds || Age(_probe.BeganAt) >= FindInterval() - RequestInterval)
            {
                _wasBusy = false;
                await _probe.RunAsync(_sample, commits, cancellationToken);
            }

            var isQuiet = responds && _sample is { IsBusy: false } && !_ledger.HasStreaks && !_probe.Status.Result.IsFailure;
            var delay = time.AlignToTick(isQuiet ? IdleSampleInterval : ProbeTiming.Quick);
            using var timer = time.CreateTimer(_ => wake.TrySetResult(), null, delay, Timeout.InfiniteTimeSpan);
            await wake.Task.WaitAsync(cancellationToken);

            // Even a caller with read-only access may request probes, so their rate is limited.
            if (IsRequested)
            {
                var rest = RequestInterval - Age(_probe.BeganAt);
                if (rest > TimeSpan.Zero)
                {
                    await Task.Delay(rest, time, cancellationToken);
                }
            }
        }
    }

    /// <summary>
    /// Logs in through the virtual address while another node has it. The node that has the address would reach only itself.
    /// </summary>
    public async Task WatchAddressAsync(HostPort address, CancellationToken cancellationToken)
    {
        while (true)
        {
            var interval = _addressResult is { IsFailure: true } ? ProbeTiming.Busy : ProbeTiming.Idle;
            await Task.Delay(time.AlignToTick(interval), time, cancellationToken);
            _addressResult = !HoldsAddress && _probe.Status is { Route: { } route, Result.IsSuccess: true }
                ? await client.QueryAsync(route.Through(address), cancellationToken)
                : null;
        }
    }

    private TimeSpan FindInterval()
    {
        var last = _probe.Status;
        var isUndecided = last.Result.IsFailure || last.Result.Outcome == ProbeOutcome.Skipped || last.Route is null;
        if (isUndecided || (_wasBusy && HoldsAddress && last.Result.IsSuccess))
        {
            return ProbeTiming.Quick;
        }

        return _wasBusy ? ProbeTiming.Busy : ProbeTiming.Idle;
    }

    /// <summary>Returns false if the console does not respond. The probe then uses the route that it showed last.</summary>
    private async Task<bool> SampleAsync(CancellationToken cancellationToken)
    {
        using var limit = new TimeLimit(ProbeTiming.Timeout, time, cancellationToken);
        try
        {
            var wasPaused = isPaused();
            _sample = await traffic.SampleAsync(limit.Token);
            _wasBusy |= _sample.IsBusy;

            // The clients of a pause wait on purpose, and the pause expires.
            _ledger.Add(wasPaused || isPaused() ? _sample.Traffic with { Errors = new Dictionary<ClientError, int>() } : _sample.Traffic);
            return true;
        }
        catch (Exception e) when (e is PgClusterException or OperationCanceledException && !cancellationToken.IsCancellationRequested)
        {
            _ledger.Miss(e is PgClusterException ? e.Message : "its admin console does not respond");
            return false;
        }
    }

    /// <summary>The time since a timestamp. An event that has never happened counts as infinitely old.</summary>
    private TimeSpan Age(long? timestamp) => timestamp is { } at ? time.GetElapsedTime(at) : TimeSpan.MaxValue;
}
