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
    private readonly World _world;
    private readonly SimulatedCluster _cluster;
    private readonly Snapshots _snapshots;
    private readonly List<Fault> _faults;
    private readonly Liveness _liveness;
    private readonly Regression? _regression;
    private bool _isDrill;

    /// <param name="regression">A fixed setup and fault instead of random ones; the seed then decides only the timing.</param>
    public Scenario(World world, Regression? regression)
    {
        (_world, _cluster, _regression) = (world, new(world, regression?.Setup ?? ClusterSetup.Choose(world.Dice)), regression);
        (_snapshots, _liveness) = (new(_cluster), new(_cluster));
        _faults = [.. Catalogue.Where(f => f.Applies(_cluster.Setup))];
        _cluster.Ledger.PrimaryOpened += OnPrimaryOpened;
        _cluster.Ledger.CannotKnow = HasNoWitness;
        _cluster.Operator.RunsLocally = regression is null && Dice.Chance(0.25);
    }

    private static IReadOnlyList<Fault> Catalogue { get; } =
        [.. HostFaults.All, .. NetworkFaults.All, .. ServerFaults.All, .. StorageFaults.All, .. OperatorActions.All, .. FaultSequences.All];

    /// <summary>The names of the faults that have occurred.</summary>
    public List<string> Occurred { get; } = [];

    public bool NeedsOperator => _liveness.NeedsOperator;

    public int Commits => _cluster.Ledger.Commits;

    private Dice Dice => _world.Dice;

    public async Task RunAsync()
    {
        _world.Trace?.Write("setup", _cluster.Setup.ToString());
        _cluster.Boot();
        await _liveness.VerifyAsync();

        // The leader puts a standby on its list when that has streamed for five seconds, and then drops the empty list from its record.
        await _world.Outside.After(Seconds(12));
        _world.Outside.Serve(_snapshots.RunAsync);
        if (_regression is not null)
        {
            await CauseAsync(_regression.Fault, _cluster.Primary, async () => await _world.Outside.After(Seconds(45)));
            await _liveness.VerifyAsync();
            return;
        }

        for (var episodes = Dice.Pick(1, 1, 2); episodes > 0 && !NeedsOperator; episodes--)
        {
            _isDrill = Dice.Chance(0.25);
            await (_isDrill ? DrillAsync() : StormAsync());
            await _liveness.VerifyAsync();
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
            kinds.RemoveAll(f => f.DestroysState && _liveness.HasLostState);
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
        // While a client that has died still holds the cluster's lock, a primary that is merely cut off is not replaced.
        await _world.UntilAsync(() => _cluster.Etcd.List($"{_cluster.Config.Etcd.PrimaryKey}/").Count == 0, Liveness.Bound);
        await _world.Outside.After(Dice.Between(Seconds(10), Seconds(12)));
        var fault = Dice.Pick(
            [.. _faults.Where(f => !(f.DestroysState && _liveness.HasLostState)).SelectMany(f => Enumerable.Repeat(f, f.Weight))]);
        var victim = Dice.Chance(0.75) ? _cluster.Primary! : Dice.Pick(_cluster.Nodes);

        // With an operator's own FIRST list, PostgreSQL waits for a lost standby until wal_sender_timeout.
        var bound = victim != _cluster.Primary && _cluster.Setup.ManualList.StartsWith("FIRST", StringComparison.Ordinal)
            ? fault.Outage + (victim.Server.ReplicationTimeout * 1.5)
            : fault.Outage;

        // Commits may need a standby that has not voted, is ahead of the winner and must be rewound.
        bound += _cluster.Config.Synchronous.Standbys > 1 ? Seconds(4) : TimeSpan.Zero;

        // After a restore of etcd, a failsafe leader looks healthy while the other agents still promise not to replace it.
        bound = _cluster.Config.Leader.Failsafe && _liveness.HasLostState ? null : bound;
        var lengthOfFault = Dice.Between(Seconds(3), Seconds(40));
        await CauseAsync(fault, victim, async () =>
        {
            var began = _world.Now;
            await _world.Outside.After(Ms(100));
            var since = _world.Now;
            if (bound is not null && _cluster.Setup.CanSpareNode && !await _world.UntilAsync(() => IsServed(since), bound.Value))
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
        _liveness.HasLostState |= fault.DestroysState;
        Occurred.Add(fault.Name);
        _world.Trace?.Write("FAULT", $"{fault.Name} begins ({victim.Name}{(_isDrill ? ", alone" : "")})");
        await fault.RunAsync(new(_cluster, victim, _snapshots, _isDrill, hold));
        _world.Trace?.Write("FAULT", $"{fault.Name} has ended ({victim.Name})");
    }

    /// <summary>etcd has forgotten a failover, and the server's agent can reach no node that is on the later timeline.</summary>
    private bool HasNoWitness(Server server) => Occurred.Contains("etcd-restored")
        && _cluster.Nodes.Where(n => n.Server.Disk.Files?.Wal.Timeline > server.Files.Wal.Timeline).All(n =>
            n.Agent?.Process.IsRunning != true
            || !_world.Network.Connects(server.Host, n.Host) || !_world.Network.Connects(n.Host, server.Host));

    /// <summary>A standby that has no list of its own inherits one, unless too few nodes would be left to wait for.</summary>
    private void OnPrimaryOpened(Server primary)
    {
        if (_cluster.Setup.ListOnPrimaryOnly && primary.Postmaster!.Configuration.SynchronousStandbyNames == "")
        {
            if (_cluster.Ledger.IsStrict && _cluster.Setup.CanSpareNode && !_cluster.Config.Nodes.Any(n => n.NoFailover))
            {
                _world.Fail($"commits of {primary.Name} wait for no standby, although those of the old primary did");
            }

            _cluster.Ledger.IsStrict = false;
        }
    }
}
