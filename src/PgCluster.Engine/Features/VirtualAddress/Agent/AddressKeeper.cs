using PgCluster.Engine.Features.Clients;
using PgCluster.Engine.Node;

namespace PgCluster.Engine.Features.VirtualAddress;

/// <summary>
/// One agent's part in the virtual address. The holder is the node that has the address, and an <see cref="AddressRecord"/> appoints it.
/// The holder keeps the address while a majority of the agents, or etcd, confirms that record. The other agents replace a holder that is
/// silent. Two holders endanger no data, because every pooler points to the primary.
/// </summary>
internal sealed class AddressKeeper : IAddressKeeper
{
    private static readonly TimeSpan LeaveTimeout = TimeSpan.FromSeconds(3);

    // How long a node declines the address after LeaveAsync.
    private static readonly TimeSpan Absence = TimeSpan.FromMinutes(1);

    private readonly IAgentBasics _node;
    private readonly IStoreView _etcd;
    private readonly ILocalServer _server;
    private readonly ILocalSite _site;
    private readonly IOtherNodes _others;
    private readonly IAddressHost _host;
    private readonly AddressPeers _peers;
    private readonly AddressStore _store;
    private readonly Lock _sync = new();
    private volatile Tenure _tenure;
    private volatile TaskCompletionSource _wake = new();
    private long? _leftAt;
    private AddressTiming _timing;

    public AddressKeeper(
        IAgentBasics node, IStoreView etcd, ILocalServer local, ILocalSite site, IOtherNodes others, IAddressHost host,
        IPoolerConsole? console, PoolerWatch? clients)
    {
        Probe = new(site, node.Time, clients);
        _node = node;
        _etcd = etcd;
        _server = local;
        _site = site;
        _others = others;
        _host = host;
        _peers = new(site, others.Peers, node.Time, Receive);
        _store = new(node, etcd, site, Learn, WakeIfConfirmed);
        Local = new(node, site, host);
        Fitness = new(node, host, console, IsPrimaryAsync);
        _tenure = new(null, Now);
        _timing = AddressTiming.Of(node.Config, SilenceRecord.Empty, SilenceRecord.Empty, default);
    }

    public LocalAddress Local { get; }

    public PoolerFitness Fitness { get; }

    public AddressProbe Probe { get; }

    public AddressStatus Status => new(Self)
    {
        Address = _site.OwnSite.VirtualAddress.Ip,
        Holds = Local.IsHeld,
        IsPrimary = _server.Status is { Role: NodeRole.Primary, State: NodeState.Running },
        IsDrained = _etcd.SuspendedNodes.GetValueOrDefault(Self)?.HandsOver == true,
        LacksPrimary = Fitness.LacksPrimary,
        Commits = Probe.Commits,
        FalseAlarm = _timing.FalseAlarm,
        Fault = IsLeaving ? "it is shutting down or being removed" : Fitness.Fault ?? Local.Fault,
    };

    public IEnumerable<(string Name, Func<CancellationToken, Task> RunAsync)> Loops =>
    [
        ("virtual address", RunAsync), ("pooler of the virtual address", Fitness.RunAsync),
        ("probe of the virtual address", Probe.RunAsync), ("callback of the virtual address", Local.RunCallbacksAsync),
    ];

    private string Self => _node.Self.Name;

    private bool IsLeaving => _leftAt is { } at && Age(at) < Absence;

    private long Now => _node.Time.GetTimestamp();

    public Task<AddressMessage> ExchangeAsync(AddressMessage message, CancellationToken cancellationToken)
    {
        Receive(message);
        return Task.FromResult(Describe(withClients: !Local.IsHeld) with { Callers = _peers.NoteCaller(message.Sender, _timing.Timeout) });
    }

    public Task<string?> TryAsClientAsync(CancellationToken cancellationToken) => !Local.IsHeld && _host.IsAssigned()
        ? Task.FromResult<string?>("another program, such as keepalived, has added the virtual address; remove it there")
        : _host.TryAsClientAsync(cancellationToken);

    public void Observe(ClusterState state)
    {
        _timing = AddressTiming.Of(_node.Config, state.Silences, AddressStore.ReadSilences(state), _node.Time.GetUtcNow());
        Learn(_store.Read(state));
    }

    /// <summary>Runs until cancelled. The address stays for the next agent process.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            var wake = _wake = new(TaskCreationOptions.RunContinuationsAsynchronously);
            var tenure = _tenure;
            var delay =
                tenure.Record?.Node == Self ? await HoldAsync(tenure, cancellationToken) : await WatchAsync(tenure, cancellationToken);
            Probe.NoteHolding(Local.IsHeld);
            using var timer = _node.Time.CreateTimer(_ => wake.TrySetResult(), null, delay, Timeout.InfiniteTimeSpan);
            await wake.Task.WaitAsync(cancellationToken);
        }
    }

    public async Task LeaveAsync(CancellationToken cancellationToken)
    {
        _leftAt = Now;
        if (Local.IsHeld || Local.Clients is not null)
        {
            var began = Now;

            // Status now has a fault, so HoldAsync appoints a successor. Wait until the address is released here, and is active there.
            await _node.Time.WaitWhileAsync(
                () => (Local.IsHeld || !_tenure.WasActive) && Age(began) < LeaveTimeout, AddressTiming.Heartbeat, cancellationToken);

            // The response to the new holder's next message has this host's last clients.
            await Task.Delay(AddressTiming.Heartbeat, _node.Time, cancellationToken);
        }
    }

    /// <summary>
    /// One pass of the appointed node: keeps or releases the address, sends a heartbeat to the other agents, and hands the address over if
    /// another node would serve better. Returns the time until the next pass.
    /// </summary>
    private async Task<TimeSpan> HoldAsync(Tenure tenure, CancellationToken cancellationToken)
    {
        var record = tenure.Record!;

        // The nodes' reports in etcd. They are null unless etcd has recently confirmed this appointment.
        var reports = _store.Within(_timing.Timeout, tenure.Record);

        // A confirmation within the timeout is enough to keep the address. Being in contact is stricter: a majority of the agents has
        // answered one of the last two heartbeats.
        var isInContact = IsConfirmed(record, AddressTiming.Heartbeat * 2);
        if (IsConfirmed(record, _timing.Timeout) || reports is not null)
        {
            tenure.MissedHeartbeats = 0;
            await Local.HoldAsync(record.Why, isInContact, _timing.Timeout / 2, cancellationToken);
        }
        else if (++tenure.MissedHeartbeats * AddressTiming.Heartbeat > _timing.Timeout)
        {
            await Local.ReleaseAsync("neither a majority of the agents nor etcd responds", isReplaced: false, cancellationToken);
        }

        if (Local.IsHeld && (isInContact || _store.Within(AddressTiming.Heartbeat * 2, record) is not null))
        {
            tenure.NoteActivity(Now);
        }

        _peers.Send(Describe(withClients: true), _timing.Timeout, cancellationToken);
        _store.Update(record, needsReports: !isInContact, _timing.Suspicion, cancellationToken);
        var peers = _peers.Within(_timing.Timeout);

        // The possible successors are the agents that have responded, and those that have called them. Without contact, the reports in etcd
        // add the rest.
        var others = peers.Select(peer => peer.Sender).Concat(peers.SelectMany(peer => peer.Callers ?? []));
        ConsiderHandover(tenure, others.UnionBy(isInContact ? [] : reports ?? [], other => other.Node), cancellationToken);
        return AddressTiming.Heartbeat;
    }

    /// <summary>
    /// True if a majority of the site's agents, counting this one, has responded within this time and knows the appointment or a later one.
    /// </summary>
    private bool IsConfirmed(AddressRecord record, TimeSpan age) =>
        AddressRule.IsMajority(_peers.Within(age).Count(peer => !record.Supersedes(peer.Record)) + 1, _site.OwnSite.Nodes.Count);

    private void ConsiderHandover(Tenure tenure, IEnumerable<AddressStatus> others, CancellationToken cancellationToken)
    {
        // In some rounds of a slow agent, all responses are outdated. That must not restart the wait for a handover.
        if (others.Where(other => other.Node != Self).ToList() is not [_, ..] known)
        {
            return;
        }

        if (AddressRule.Choose(known, Status.Address) is not { } best
            || AddressRule.FindHandover(Status, best, _node.Config.Leader.Ttl + _timing.Timeout) is not var (why, after))
        {
            tenure.DoubtedAt = null;
        }
        else if (Age(tenure.DoubtedAt ??= Now) >= after || IsLeaving)
        {
            Appoint(tenure, best.Node, why, cancellationToken);
        }
    }

    /// <summary>
    /// One pass of a node that is not appointed. After a silence of <see cref="AddressTiming.Suspicion"/>, it asks the other agents and
    /// probes the address. After <see cref="AddressTiming.Timeout"/>, it appoints a successor if <see cref="AddressRule"/> allows that.
    /// Returns the time until the next pass.
    /// </summary>
    private async Task<TimeSpan> WatchAsync(Tenure tenure, CancellationToken cancellationToken)
    {
        // Null while this agent knows no appointment. It then acts as if a holder were silent.
        var record = tenure.Record;
        var silence = Age(tenure.HeardAt);
        if (record is not null)
        {
            await Local.ReleaseAsync(record.Why, isReplaced: true, cancellationToken);
        }

        var isSuspect = record is null || silence >= _timing.Suspicion;
        var peers = _peers.Within(_timing.Suspicion);
        var hasMajority = AddressRule.IsMajority(peers.Length + 1, _site.OwnSite.Nodes.Count);
        var needsStore = isSuspect && !hasMajority;
        _store.Update(record, needsStore, _timing.Suspicion / 2, cancellationToken);
        if (!isSuspect)
        {
            tenure.DoubtedAt = null;
            return _timing.Suspicion - silence + TimeSpan.FromMilliseconds(1);
        }

        _peers.Send(Describe(withClients: false), _timing.Timeout, cancellationToken);
        _ = ProbeAsync(tenure, cancellationToken);
        var reports = _store.Within(_timing.Suspicion, record);

        // Whether etcd has a report of the holder without a fault; null without a recent response from etcd.
        var isHolderInStore = reports?.Any(report => report.Node == record?.Node && report.Fault is null);

        // MayReplace must be true without interruption for the length of Suspicion. DoubtedAt records since when it has been.
        if (!AddressRule.MayReplace(_site.OwnSite.Nodes.Count, peers, isHolderInStore, tenure.WasActive))
        {
            tenure.DoubtedAt = null;
        }
        else if (Age(tenure.DoubtedAt ??= Now) >= _timing.Suspicion && silence >= _timing.Timeout)
        {
            AddressStatus[] others = [.. peers.Select(peer => peer.Sender).Append(Status).Where(node => node.Node != record?.Node)];
            if (!hasMajority && AddressRule.IsPrimaryOutOfReach(others, reports ?? []))
            {
                others = [.. others.Select(node => node with { LacksPrimary = true })];
            }

            if (AddressRule.Choose(others, tenure.Address) is { } best && AddressRule.MayAppoint(best, hasMajority, isHolderInStore))
            {
                Appoint(tenure, best.Node, record is null ? "no node had it" : $"{record.Node} did not respond", cancellationToken);
            }
        }

        // Check more often while a replacement is about to be decided.
        return silence < _timing.Timeout * 2 ? AddressTiming.Heartbeat / 2 : AddressTiming.Heartbeat;
    }

    /// <summary>
    /// Connects to the address, and counts a response as a sign of the holder. Its kernel responds even while its agent restarts or is
    /// slow.
    /// </summary>
    private async Task ProbeAsync(Tenure tenure, CancellationToken cancellationToken)
    {
        using var limit = new TimeLimit(_timing.Suspicion, _node.Time, cancellationToken);
        var probe = _host.AnswersAsync(limit.Token);
        await ((Task)probe).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (probe.IsCompletedSuccessfully && await probe)
        {
            tenure.HeardAt = Now;
        }
    }

    private void Appoint(Tenure ended, string node, string why, CancellationToken cancellationToken)
    {
        // Another thread may have learned of a later appointment during this pass.
        if (ended == _tenure)
        {
            Learn(new(node, (ended.Record?.Term ?? 0) + 1, why));
            _peers.Send(Describe(withClients: true), _timing.Timeout, cancellationToken);
        }
    }

    private void Receive(AddressMessage message)
    {
        if (!_site.SitePeers.Contains(message.Sender.Node))
        {
            return;
        }

        Learn(message.Record);
        var tenure = _tenure;
        var sender = message.Sender;
        if (message.Clients is { } clients)
        {
            Local.NoteClients(sender.Node, clients);
        }

        if (sender.Holds && sender.Node == tenure.Record?.Node)
        {
            tenure.Address = sender.Address;
            tenure.NoteActivity(Now);
            if (sender.Commits == false)
            {
                Probe.Prove();
            }
        }

        WakeIfConfirmed();
    }

    /// <summary>Wakes the loop at the first confirmation of this node's appointment, so that it takes the address without delay.</summary>
    private void WakeIfConfirmed()
    {
        if (_tenure is { Record: { } own, WasWoken: false } tenure && own.Node == Self
            && (IsConfirmed(own, _timing.Timeout) || _store.Within(_timing.Timeout, own) is not null))
        {
            tenure.WasWoken = true;
            _wake.TrySetResult();
        }
    }

    /// <summary>Begins a new <see cref="Tenure"/> if the appointment is later than the known one.</summary>
    private void Learn(AddressRecord? record)
    {
        lock (_sync)
        {
            if (record is not { Node: not null } || !record.Supersedes(_tenure.Record))
            {
                return;
            }

            // This node has been replaced although it is alive. If a silence caused that, record a false alarm, which lengthens the
            // timeout. A silence of leader.ttl or more is an outage, for which no timeout would have been long enough.
            if (_tenure is { WasActive: true, Record.Node: var former } && former == Self && record.Node != Self)
            {
                var silence = Age(_tenure.HeardAt);
                if (silence > _timing.Timeout / 2 && silence < _node.Config.Leader.Ttl)
                {
                    _store.FalseAlarm = new(Self, _node.Time.GetUtcNow(), Math.Round(silence.TotalSeconds, 2), IsFalseAlarm: true);
                }
            }

            _tenure = new(record, Now);
        }

        _wake.TrySetResult();
    }

    private async Task<bool> IsPrimaryAsync(string name, CancellationToken cancellationToken)
    {
        if (name == Self)
        {
            return Status.IsPrimary;
        }

        // The agents of the other site exchange no messages about this site's address.
        if (!_site.SitePeers.Contains(name))
        {
            return await _others.PostgresAnswersAsync(name, _timing.Timeout, cancellationToken);
        }

        return await _peers.AskAsync(name, Describe(withClients: false), _timing.Timeout, cancellationToken) is { Sender.IsPrimary: true };
    }

    /// <summary>This agent's message. Its third argument is <see cref="AddressMessage.HearsHolder"/>.</summary>
    private AddressMessage Describe(bool withClients) =>
        new(Status, _tenure.Record, _tenure.WasActive && Age(_tenure.HeardAt) < _timing.Suspicion, withClients ? Local.Clients : null);

    private TimeSpan Age(long timestamp) => _node.Time.GetElapsedTime(timestamp);
}
