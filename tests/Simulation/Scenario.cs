using PgCluster.Tests.Simulation.Cluster;
using PgCluster.Tests.Simulation.Faults;
using PgCluster.Tests.Simulation.Oracles;
using PgCluster.Tests.Simulation.Sites;
using PgCluster.Tests.Simulation.VirtualAddress;

namespace PgCluster.Tests.Simulation;

/// <summary>
/// One run: a cluster boots, suffers faults, and must recover. A storm has faults that overlap. A drill has one fault at a time, and
/// holds the cluster to the downtime that the manual states for it. In a lasting outage, a minority of the nodes stays faulty.
/// </summary>
internal sealed class Scenario
{
    private readonly World _world;
    private readonly SimulatedCluster _cluster;
    private readonly Snapshots _snapshots;
    private readonly List<Fault> _faults;
    private readonly Liveness _liveness;
    private readonly Regression? _regression;
    private bool _isDrill;

    /// <param name="regression">A fixed setup and fault instead of random ones; the seed then decides only the timing.</param>
    public Scenario(World world, long seed, Regression? regression)
    {
        _world = world;
        _regression = regression;
        _cluster = new(world, regression?.Setup ?? ClusterSetup.Choose(seed, world.Dice));
        _snapshots = new(_cluster);
        _liveness = new(_cluster);
        _faults = [.. (_cluster.Config.HasSites ? Catalogue.WithSites : Catalogue.All).Where(f => f.Applies(_cluster.Setup))];
        _cluster.Operator.RunsLocally = regression is null && Dice.Chance(0.25);
    }

    public SimulatedCluster Cluster => _cluster;

    /// <summary>The names of the faults that have occurred.</summary>
    public List<string> Occurred { get; } = [];

    public bool NeedsOperator => _liveness.NeedsOperator;

    public int Commits => _cluster.Ledger.Commits;

    private Dice Dice => _world.Dice;

    private Exclusions Exclusions => _cluster.Exclusions;

    private bool UsesStandbyLease =>
        _cluster.Setup is { IsSynchronous: true, ListOnPrimaryOnly: false, Config.Leader.StandbyLease.Ticks: > 0 }
        && !Exclusions.HasNoLimits();

    public async Task RunAsync()
    {
        _world.Trace?.Write("setup", _cluster.Setup.ToString());
        _cluster.Boot();
        _world.Scheduler.Settled += new SingleWriter(_cluster).Verify;
        await _liveness.VerifyAsync();

        // The leader puts a standby on its list when that has streamed for five seconds, and then drops the empty list from its record.
        await _world.Outside.After(Seconds(12));
        _world.Outside.Serve(_snapshots.RunAsync);
        new Durability(_cluster).Watch();
        SiteOracle.Watch(_cluster);
        _ = AddressOracle.WatchAsync(_cluster);
        _ = AddressOracle.WatchStandbysAsync(_cluster);
        if (_regression is { Fault: var fault })
        {
            await (_regression.IsDrill
                ? DrillAsync(fault, _cluster[_regression.Victim], Seconds(20))
                : CauseAsync(fault, _cluster[_regression.Victim], async () => await _world.Outside.After(Seconds(45))));
            await _liveness.VerifyAsync();
            return;
        }

        for (var episodes = Dice.Pick(1, 1, 2); episodes > 0 && !NeedsOperator; episodes--)
        {
            _isDrill = false;
            if (Dice.Chance(0.3))
            {
                await DrillAsync();
            }
            else if (Dice.Chance(0.3) && !Exclusions.HasNoLimits())
            {
                await LastingOutageAsync();
            }
            else
            {
                await StormAsync();
            }

            await _liveness.VerifyAsync();
        }
    }

    private Fault Draw(Func<Fault, bool> isSuitable) =>
        Dice.Pick([.. _faults.Where(f => isSuitable(f) && !Exclusions.Forbids(f)).SelectMany(f => Enumerable.Repeat(f, f.Weight))]);

    private async Task StormAsync()
    {
        // A few kinds at a time meet each other more often than all of them would.
        var kinds = Enumerable.Range(0, Dice.Between(2, 6)).Select(_ => Draw(f => !f.OnlyAlone)).ToList();
        var lagging = _cluster.Nodes.Where(_ => Dice.Chance(0.2)).ToList();
        foreach (var node in lagging)
        {
            node.Server.Lag = Dice.Spread(Ms(50), Seconds(4));
            node.Server.Say($"lags by {node.Server.Lag.TotalSeconds:0.00} s");
        }

        List<Task> running = [];
        for (var left = Dice.Between(2, 7); left > 0; left--)
        {
            var aim = await NextMomentAsync(isFirst: running.Count == 0);

            // The victim is usually the host that has just begun a step, or else the primary. For null, CauseAsync draws one.
            var victim = Dice.Chance(0.3) ? null : _cluster.Nodes.FirstOrDefault(n => n.Host == aim) ?? _cluster.Primary;
            kinds.RemoveAll(Exclusions.Forbids);
            if (kinds.Count > 0)
            {
                var length = Dice.Chance(0.3) ? Dice.Spread(Ms(100), Seconds(8)) : Dice.Between(Seconds(8), Seconds(30));
                running.Add(CauseAsync(Dice.Pick(kinds), victim, async () => await _world.Outside.After(length)));
            }
        }

        var all = Task.WhenAll(running);
        if (!await _world.UntilAsync(() => all.IsCompleted, Liveness.Bound * 10))
        {
            _world.Fail("an operation has not ended");
        }

        await all;
        lagging.ForEach(node => node.Server.Lag = TimeSpan.Zero);
    }

    private async Task LastingOutageAsync()
    {
        await SettleAsync();
        var faulty = ChooseMinority();
        var (end, running) = (new TaskCompletionSource(), new List<Task>());
        for (var left = Dice.Between(1, 4); left > 0; left--)
        {
            await NextMomentAsync(isFirst: running.Count == 0);
            running.Add(CauseAsync(Draw(f => f.IsLocal), Dice.Pick(faulty), () => end.Task));
        }

        await new Progress(_cluster, faulty).VerifyAsync();
        end.SetResult();
        await Task.WhenAll(running);
    }

    /// <summary>The primary and a standby together may have the only copies of a commit, so the primary fails alone.</summary>
    private Node[] ChooseMinority()
    {
        if (Dice.Chance(0.7))
        {
            return [_cluster.Primary!];
        }

        if (_cluster.Config.HasSites && Dice.Chance(0.4))
        {
            return [.. _cluster.Remote];
        }

        // Two standbys are a minority only of five nodes, which is the largest site.
        var faultyStandbys = _cluster.Active.Count(n => _cluster.Config.Node(n.Name).MayBeSynchronous) == 5 ? 2 : 1;
        return Dice.Shuffle(_cluster.Nodes.Where(n => n != _cluster.Primary))[..faultyStandbys];
    }

    /// <summary>Waits for a random time, or until a host begins one of its next steps. Returns that host, or null after a time.</summary>
    private async Task<Host?> NextMomentAsync(bool isFirst)
    {
        var moment = new TaskCompletionSource<Host?>();
        var waitsForTime = Dice.Chance(0.4) || isFirst;
        var steps = waitsForTime ? int.MaxValue : Dice.Between(1, 12);
        var timeout = waitsForTime ? Dice.Spread(Ms(50), Seconds(15)) : Seconds(15);
        _world.Outside.Post(timeout, () => moment.TrySetResult(null));
        _world.Milestone += OnMilestone;
        var host = await moment.Task;
        _world.Milestone -= OnMilestone;
        return host;

        void OnMilestone(Host at)
        {
            if (--steps == 0)
            {
                _world.Outside.Post(Dice.Spread(Ms(0.05), Ms(50)), () => moment.TrySetResult(at));
            }
        }
    }

    /// <summary>Waits until earlier faults have no effect any longer.</summary>
    private async Task SettleAsync()
    {
        if (Occurred.Count > 0)
        {
            // While a client that has died still holds the cluster's lock, a primary that is merely cut off is not replaced.
            await _world.UntilAsync(
                () => _cluster.Etcd.List($"{_cluster.Config.Etcd.PrimaryKey}/").Count + _cluster.Etcd.List(StoreKeys.Scheduled).Count == 0,
                Liveness.Bound);
            await _world.Outside.After(Seconds(10));
            await _liveness.VerifyAsync();
            await _world.Outside.After(Seconds(12));
        }

        // The limits of the downtime are for a network without recent silences.
        _cluster.Etcd.Commit([], [new StoreOperation.Delete(StoreKeys.Silences), new StoreOperation.Delete(StoreKeys.AddressSilences)]);
        await _world.Outside.After(Dice.Between(Seconds(2), Seconds(4)));
        if (UsesStandbyLease && !await _world.UntilAsync(HasStandbyLease, Seconds(90)))
        {
            _world.Fail("the leader of a healthy cluster has no standby lease");
        }

        bool HasStandbyLease() => StandbyLeaseRecord.FromJson(_cluster.Etcd.Get(StoreKeys.StandbyLease)?.Value) is { } lease
            && lease.Term == _cluster.LastLeader!.Term && lease.Grants.Count == _cluster.Active.Count - 1;
    }

    private async Task DrillAsync()
    {
        await SettleAsync();
        var victim = Dice.Chance(0.75) ? _cluster.Primary! : Dice.Pick(_cluster.Nodes);
        await DrillAsync(Draw(_ => true), victim, Dice.Between(Seconds(3), Seconds(40)));
    }

    private async Task DrillAsync(Fault fault, Node victim, TimeSpan lengthOfFault)
    {
        _isDrill = true;

        // The longest time in which writes may stop; null for no limit.
        var bound = victim == _cluster.Primary && UsesStandbyLease ? fault.OutageWithStandbyLease ?? fault.Outage : fault.Outage;
        if (bound is not null)
        {
            bound = Exclusions.HasNoLimits() ? null : bound + Exclusions.ExtraOutage(victim);
        }

        await CauseAsync(fault, victim, async () =>
        {
            var began = _world.Now;
            await _world.Outside.After(Ms(100));
            var since = _world.Now;
            if (bound is not null && !await _world.UntilAsync(() => IsServed(since), bound.Value))
            {
                _world.Fail($"{Violation.Downtime}: no commit within {bound.Value.TotalSeconds} s of {fault.Name}, the only fault");
            }

            await _world.UntilAsync(() => _world.Now > began + lengthOfFault, lengthOfFault);
        });

        // One pooler may be on the victim's host.
        bool IsServed(TimeSpan since) => _cluster.Poolers.Any(p => p.LastServed >= since);
    }

    private async Task CauseAsync(Fault fault, Node? victim, Func<Task> hold)
    {
        victim ??= Dice.Pick(_cluster.Nodes);
        Exclusions.OnFault(fault);
        Occurred.Add(fault.Name);
        _world.Trace?.Write("FAULT", $"{fault.Name} begins ({victim.Name}{(_isDrill ? ", alone" : "")})");
        var scene = new Scene(_cluster, victim, _snapshots, _isDrill, hold);
        var isHarmless = fault.SparesPrimary(_cluster.Setup);
        var sparesPrimary = _isDrill && (isHarmless || (fault.IsLocal && victim != _cluster.Primary))
            && !Exclusions.MayStopPrimary(isFaultOfStandby: !isHarmless);
        await (sparesPrimary ? scene.SparingPrimaryAsync(() => fault.RunAsync(scene)) : fault.RunAsync(scene));
        _world.Trace?.Write("FAULT", $"{fault.Name} has ended ({victim.Name})");
    }
}
