using PgCluster.Engine.Configuration;
using PgCluster.Engine.Operations;
using PgCluster.Engine.State;
using PgCluster.Tests.Simulation.Cluster;
using PgCluster.Tests.Simulation.Faults;
using PgCluster.Tests.Simulation.Postgres;

namespace PgCluster.Tests.Simulation;

/// <summary>
/// One run: a cluster boots, suffers faults, and must recover. A storm has faults that overlap. A drill has one fault at a time, and
/// holds the cluster to the downtime that the manual states for it.
/// </summary>
internal sealed class Scenario
{
    // Room for a crash recovery of 70 s that is given up twice, and for the lease of an operator's lock.
    private static readonly TimeSpan RecoveryBound = TimeSpan.FromMinutes(6);

    private readonly World _world;
    private readonly SimulatedCluster _cluster;
    private readonly Snapshots _snapshots;
    private readonly List<Fault> _faults;
    private bool _hasDestroyedState;
    private bool _isDrill;

    public Scenario(World world)
    {
        (_world, _cluster) = (world, new(world, ClusterSetup.Choose(world.Dice)));
        _snapshots = new(_cluster);
        _faults = [.. Catalogue.Where(f => f.Applies(_cluster.Setup))];
        _cluster.Ledger.PrimaryOpened += OnPrimaryOpened;
    }

    public static IReadOnlyList<Fault> Catalogue { get; } =
        [.. HostFaults.All, .. NetworkFaults.All, .. ServerFaults.All, .. StorageFaults.All, .. OperatorActions.All];

    /// <summary>The names of the faults that have occurred.</summary>
    public List<string> Occurred { get; } = [];

    /// <summary>
    /// True when the run has ended in a state that the product reports as needing an operator, after a loss of stored state.
    /// </summary>
    public bool NeedsOperator { get; private set; }

    public int Commits => _cluster.Ledger.Commits;

    private Dice Dice => _world.Dice;

    /// <summary>True when a failover leaves a primary and as many standbys as its commits wait for.</summary>
    private bool CanSpareNode => _cluster.Config is { Failover.Mode: FailoverMode.Automatic } config
        && config.Nodes.Count(n => !n.NoFailover || config.Synchronous.Mode == SynchronousMode.Manual) - 2 >= config.Synchronous.Standbys;

    public async Task RunAsync()
    {
        _world.Trace?.Write("setup", _cluster.Setup.ToString());
        _cluster.Boot();
        await RecoverAsync();

        // The leader puts a standby on its list when that has streamed for five seconds.
        await _world.Outside.After(Seconds(9));
        _world.Outside.Serve(_snapshots.RunAsync);
        for (var episodes = Dice.Pick(1, 1, 2); episodes > 0 && !NeedsOperator; episodes--)
        {
            _isDrill = Dice.Chance(0.25);
            await (_isDrill ? DrillAsync() : StormAsync());
            await RecoverAsync();
        }
    }

    private async Task StormAsync()
    {
        // A few kinds at a time meet each other more often than all of them would.
        var kinds = Dice.Shuffle(_faults.Where(f => !f.OnlyAlone)).Take(Dice.Between(2, 6)).ToList();
        List<Task> running = [];
        for (var left = Dice.Between(2, 7); left > 0; left--)
        {
            var aim = await NextMomentAsync(isFirst: running.Count == 0);
            var victim = Dice.Chance(0.3) ? null : _cluster.Nodes.FirstOrDefault(n => n.Host == aim) ?? _cluster.Primary;
            kinds.RemoveAll(f => f.DestroysState && _hasDestroyedState);
            if (kinds.Count > 0)
            {
                var length = Dice.Chance(0.3) ? Dice.Spread(Ms(100), Seconds(8)) : Dice.Between(Seconds(8), Seconds(30));
                running.Add(CauseAsync(Dice.Pick(kinds), victim, async () => await _world.Outside.After(length)));
            }
        }

        var all = Task.WhenAll(running);
        if (!await _world.UntilAsync(() => all.IsCompleted, RecoveryBound * 10))
        {
            _world.Fail("an operation has not ended");
        }

        await all;
    }

    /// <summary>Waits for a random time, or until a host begins one of its next steps. Returns that host.</summary>
    private async Task<Host?> NextMomentAsync(bool isFirst)
    {
        var (moment, steps) = (new TaskCompletionSource<Host?>(), Dice.Chance(0.4) || isFirst ? int.MaxValue : Dice.Between(1, 12));
        _world.Outside.Post(steps == int.MaxValue ? Dice.Spread(Ms(50), Seconds(15)) : Seconds(15), () => moment.TrySetResult(null));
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

    private async Task DrillAsync()
    {
        await _world.Outside.After(Dice.Between(Seconds(10), Seconds(12)));
        var fault = Dice.Pick([.. _faults.Where(f => !(f.DestroysState && _hasDestroyedState))]);
        var victim = Dice.Chance(0.75) ? _cluster.Primary! : Dice.Pick(_cluster.Nodes);

        // With an operator's own FIRST list, PostgreSQL waits for a lost standby until wal_sender_timeout.
        var bound = victim != _cluster.Primary && _cluster.Setup.ManualList.StartsWith("FIRST", StringComparison.Ordinal)
            ? fault.Outage + (victim.Server.ReplicationTimeout * 1.5)
            : fault.Outage;
        var lengthOfFault = Dice.Between(Seconds(3), Seconds(40));
        await CauseAsync(fault, victim, async () =>
        {
            var began = _world.Now;
            await _world.Outside.After(Ms(100));
            var since = _world.Now;
            if (bound is not null && CanSpareNode && !await _world.UntilAsync(() => IsServed(since), bound.Value))
            {
                _world.Fail($"downtime: no commit within {bound.Value.TotalSeconds} s of {fault.Name}, the only fault");
            }

            await _world.UntilAsync(() => _world.Now > began + lengthOfFault, lengthOfFault);
        });

        // One pooler may be on the victim's host.
        bool IsServed(TimeSpan since) => _cluster.Poolers.Any(p => p.LastServed >= since);
    }

    private async Task CauseAsync(Fault fault, Node? victim, Func<Task> hold)
    {
        victim ??= Dice.Pick(_cluster.Nodes);
        _hasDestroyedState |= fault.DestroysState;
        Occurred.Add(fault.Name);
        _world.Trace?.Write("FAULT", $"{fault.Name} begins ({victim.Name}{(_isDrill ? ", alone" : "")})");
        await fault.RunAsync(new(_cluster, victim, _snapshots, _isDrill, hold));
        _world.Trace?.Write("FAULT", $"{fault.Name} has ended ({victim.Name})");
    }

    /// <summary>A standby that has no list of its own inherits one, but only while enough standbys are there to wait for.</summary>
    private void OnPrimaryOpened(Server primary)
    {
        if (_cluster.Setup.ListOnPrimaryOnly && primary.Postmaster!.Configuration.SynchronousStandbyNames == "")
        {
            if (_cluster.Ledger.IsStrict && _isDrill && CanSpareNode && !_hasDestroyedState && Occurred[^1] != "power-cut"
                && !_cluster.Config.Nodes.Any(n => n.NoFailover))
            {
                _world.Fail($"commits of {primary.Name} wait for no standby, although those of the old primary did");
            }

            _cluster.Ledger.IsStrict = false;
        }
    }

    /// <summary>The liveness property.</summary>
    private async Task RecoverAsync()
    {
        var since = _world.Now;
        while (!await _world.UntilAsync(() => _cluster.FindDamage(since) is null, Seconds(60)))
        {
            NeedsOperator = _hasDestroyedState && _world.Now - since > RecoveryBound / 4 && HasAskedForOperator();
            if (NeedsOperator)
            {
                return;
            }

            if (_world.Now - since >= RecoveryBound)
            {
                _world.Fail($"no recovery: {RecoveryBound.TotalMinutes} minutes after the last fault, {_cluster.FindDamage(since)}");
            }

            await FailOverByHandAsync();
        }

        _world.Trace?.Write("scenario", "the cluster is healthy");
    }

    private bool HasAskedForOperator() => _cluster.Config.Failover.Mode == FailoverMode.Manual
        || _cluster.Etcd.List(StoreKeys.History)
            .Any(e => e.Value.Contains(nameof(OperationOutcome.NeedsOperator), StringComparison.Ordinal));

    /// <summary>In failover.mode manual, the DBA replaces a last leader that has no primary's data directory to start from.</summary>
    private async Task FailOverByHandAsync()
    {
        if (_cluster is { Config.Failover.Mode: FailoverMode.Manual, Primary: null, LastLeader.Node: var last }
            && _cluster[last].Server.Disk.Files is null or { Signal: Signal.Standby })
        {
            var request = new FailoverRequest { Force = true, AllowDataLoss = !_cluster.Ledger.IsStrict };
            await _cluster.Operator.RunAsync(scope => FailoverOperation.For(scope, request));
        }
    }
}
