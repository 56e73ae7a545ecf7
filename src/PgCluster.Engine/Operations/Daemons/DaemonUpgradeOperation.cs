using System.Globalization;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Operations;

/// <summary>Replaces daemons by new processes, and goes no further than to the first that is not replaced: that one goes on.</summary>
internal sealed class DaemonUpgradeOperation(ClusterScope cluster, DaemonUpgradeRequest request)
    : ClusterOperation(cluster, request.Why, request.Actor)
{
    private static readonly TimeSpan ToEnd = TimeSpan.FromSeconds(30);

    private readonly Dictionary<string, ClusterDaemon> _old = new(StringComparer.Ordinal);

    protected override string NothingToDo => "no running daemon matches";

    private DaemonObserver Daemons => new(Peers, Config, Time);

    private DaemonControl Control => new(Peers, Daemons, Time);

    public override async Task<OperationPlan> PlanAsync(CancellationToken cancellationToken)
    {
        var view = Observer.ObserveAsync(cancellationToken);
        var daemons = await Daemons.ObserveAsync(cancellationToken);
        return Decide(await view, daemons);
    }

    public OperationPlan Decide(ClusterView view, DaemonList daemons)
    {
        var (judged, inOrder) = DaemonUpgradeChecks.Assess(view, daemons, request);
        return MakePlan(judged, () => AddSteps(inOrder, request.DrainTimeout ?? Config.Agent.DrainTimeout));
    }

    private void AddSteps(ClusterDaemon[] daemons, TimeSpan drain)
    {
        if (daemons.Length > 0)
        {
            LockStep();
        }

        foreach (var daemon in daemons)
        {
            Step("rehearse", $"start {daemon.Program} to see whether it could take over",
                [daemon.Name], DaemonControl.ToReplace, Guarded(ct => RehearseAsync(daemon.Name, ct)));
        }

        foreach (var daemon in daemons)
        {
            Step(StepNames.Follow,
                $"let pid {daemon.Pid} ({daemon.Version}) on {daemon.Machine} start {daemon.Program}, and wait until that runs",
                [daemon.Name], DaemonControl.ToReplace, Guarded(ct => ReplaceAsync(daemon.Name, ct)));
            Step("drain", string.Create(
                CultureInfo.InvariantCulture,
                $"wait until pid {daemon.Pid} has ended: connections may go on for {drain.TotalSeconds:0.###} s"),
                [daemon.Name], drain + ToEnd, Guarded(ct => DrainAsync(daemon.Name, ct)), lasting: true);
        }
    }

    private async Task<string> RehearseAsync(string name, CancellationToken cancellationToken)
    {
        var successor = await Control.StartSuccessorAsync(
            await FindAsync(name, cancellationToken), new DaemonOrder(DaemonOrderKind.Rehearse), cancellationToken);
        return $"{successor.Version} could take over "
            + $"{(successor.Listeners.Count > 0 ? string.Join(", ", successor.Listeners) : "what there is")}";
    }

    private async Task<string> ReplaceAsync(string name, CancellationToken cancellationToken)
    {
        var sighting = await FindAsync(name, cancellationToken);
        _old[name] = sighting.Daemon;
        var successor = await Control.StartSuccessorAsync(
            sighting, new DaemonOrder(DaemonOrderKind.Upgrade, request.DrainTimeout), cancellationToken);
        return string.Create(
            CultureInfo.InvariantCulture,
            $"pid {successor.Pid} ({successor.Version}) runs in the place of pid {sighting.Daemon.Pid} ({sighting.Daemon.Version}), "
                + $"{successor.TakeoverMs:0} ms after its turn began");
    }

    private async Task<string> DrainAsync(string name, CancellationToken cancellationToken)
    {
        var old = _old[name];
        var left = await Control.UntilEndedAsync(old, cancellationToken);
        return string.Create(CultureInfo.InvariantCulture, $"pid {old.Pid} has ended; it was last seen with {left} connections");
    }

    private async Task<SeenDaemon> FindAsync(string name, CancellationToken cancellationToken)
    {
        var found = (await Daemons.ObserveAsync(cancellationToken)).AtWork.Where(s => s.Daemon.Name == name).ToArray();
        return found is [var one] ? one : throw new PgClusterException(
            Reason.PlanStale,
            found.Length == 0 ? $"no daemon {name} is running now" : $"{found.Length} daemons {name} are running now") { Target = name };
    }
}
