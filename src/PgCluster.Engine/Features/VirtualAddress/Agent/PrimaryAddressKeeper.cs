using System.Collections.Concurrent;
using PgCluster.Engine.Access;
using PgCluster.Engine.Features.Clients;
using PgCluster.Engine.Leadership;
using PgCluster.Engine.Node;

namespace PgCluster.Engine.Features.VirtualAddress;

/// <summary>
/// One agent's part in an address that follows the primary. The leader lease appoints the holder, so the agents elect none and write
/// nothing to etcd. The leader sends its claim and its clients to the other agents. The claim makes a former leader release the address,
/// and the next leader resets those clients.
/// </summary>
internal sealed class PrimaryAddressKeeper : IAddressKeeper
{
    private static readonly TimeSpan LeaveTimeout = TimeSpan.FromSeconds(3);

    // How long a node declines the address after LeaveAsync.
    private static readonly TimeSpan Absence = TimeSpan.FromMinutes(1);

    private readonly IAgentBasics _node;
    private readonly IStoreView _etcd;
    private readonly ILocalServer _server;
    private readonly ILocalSite _site;
    private readonly ILeaseStatus _lease;
    private readonly IAddressHost _host;
    private readonly AddressPeers _peers;
    private readonly AddressStore _store;
    private readonly ConcurrentDictionary<string, (AddressStatus Status, long At)> _others = new(StringComparer.Ordinal);
    private volatile TaskCompletionSource _wake = new();
    private volatile bool _awaitsConfirmation;
    private volatile string? _hostFault;
    private AddressTiming _timing;
    private long? _leftAt;

    // See PrimaryAddressFacts.HadAddress. Null until the kernel has been asked.
    private bool? _hadAddress;

    // See Tenure.MissedHeartbeats.
    private int _missedHeartbeats;

    // The latest appointment. It decides nothing here. While virtual_address.follows is being changed, the agents that still have the other
    // value obey only this record, so the holder appoints itself.
    private volatile AddressRecord? _record;

    public PrimaryAddressKeeper(
        IAgentBasics node, IStoreView etcd, ILocalServer local, ILocalSite site, ILeaseStatus lease, IClusterPeers peers, IAddressHost host)
    {
        _node = node;
        _etcd = etcd;
        _server = local;
        _site = site;
        _lease = lease;
        _host = host;
        _peers = new(site, peers, node.Time, Receive);
        _store = new(node, etcd, site, Learn, WakeIfConfirmed);
        _timing = AddressTiming.Of(node.Config, SilenceRecord.Empty, SilenceRecord.Empty, default);
        Local = new(node, site, host);
    }

    public LocalAddress Local { get; }

    public AddressStatus Status => new(Self)
    {
        Address = _site.OwnSite.VirtualAddress.Ip,
        Holds = Local.IsHeld,
        IsPrimary = _server.Status is { Role: NodeRole.Primary, State: NodeState.Running },
        FollowsPrimary = true,
        LeaderTimeline = _lease.Yields ? null : LeaderTimeline,
        Fault = _hostFault ?? Local.Fault,
    };

    /// <summary>A failover changes the leader key before the promotion, and the primary key after it. Clients wait for both.</summary>
    public IEnumerable<(string Name, Func<CancellationToken, Task> RunAsync)> Loops =>
    [
        ("virtual address", RunAsync), ("host of the virtual address", CheckHostAsync),
        ("leader of the virtual address", WakeAtChangesOf(StoreKeys.Leader)),
        ("primary of the virtual address", WakeAtChangesOf(_etcd.Keys.Primary)),
        ("callback of the virtual address", Local.RunCallbacksAsync),
    ];

    private string Self => _node.Self.Name;

    /// <summary>A server that has finished a recovery under its lease is on a later timeline than the lease records.</summary>
    private int? LeaderTimeline => _lease.IsHeld ? Math.Max(_lease.Timeline, _server.Status?.Timeline ?? 0) : null;

    private bool IsServerUp => _server.Status is { State: NodeState.Running or NodeState.NotStreaming };

    private bool IsLeaving => _leftAt is { } at && Age(at) < Absence;

    private bool IsConfirmed => HasMajority(_timing.Timeout) || _store.Within(_timing.Timeout, known: null) is not null;

    public void Observe(ClusterState state)
    {
        _timing = AddressTiming.Of(_node.Config, state.Silences, SilenceRecord.Empty, _node.Time.GetUtcNow());
        Learn(_store.Read(state));
    }

    public Task<AddressMessage> ExchangeAsync(AddressMessage message, CancellationToken cancellationToken)
    {
        Receive(message);
        return Task.FromResult(Describe(withClients: !Local.IsHeld) with { Callers = _peers.NoteCaller(message.Sender, _timing.Timeout) });
    }

    /// <summary>
    /// Releases the address before the server shuts down, because the agent's loops end first. In maintenance mode, no other node will take
    /// the address, and the server may keep running.
    /// </summary>
    public async Task LeaveAsync(CancellationToken cancellationToken)
    {
        if (_etcd.State?.IsSuspended == true)
        {
            return;
        }

        var began = _node.Time.GetTimestamp();
        _leftAt = began;
        _wake.TrySetResult();
        await _node.Time.WaitWhileAsync(() => Local.IsHeld && Age(began) < LeaveTimeout, AddressTiming.Heartbeat / 10, cancellationToken);
    }

    public async Task<string?> TryAsClientAsync(CancellationToken cancellationToken)
    {
        if (!Local.IsHeld && _host.IsAssigned())
        {
            return "another program, such as vip-manager, has added the virtual address; remove it there";
        }

        if (await FindHostFaultAsync(cancellationToken) is { } fault)
        {
            return fault;
        }

        // No node of the remote site has its address, so only the certificate for the next site move can be tested.
        if (_site.IsRemote)
        {
            return await _host.FindCertificateFaultAsync(cancellationToken);
        }

        return await _host.TryAsClientAsync(cancellationToken) ?? Judge(await _host.LogInAsync(cancellationToken));
    }

    /// <summary>Runs until cancelled. The address stays for the next agent process.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            var wake = _wake = new(TaskCreationOptions.RunContinuationsAsynchronously);
            if (IsLeaving)
            {
                _hadAddress = false;
                await Local.RetireAsync("the node is shutting down", cancellationToken);
            }
            else
            {
                await RunPassAsync(cancellationToken);
            }

            using var timer = _node.Time.CreateTimer(_ => wake.TrySetResult(), null, AddressTiming.Heartbeat, Timeout.InfiniteTimeSpan);
            await wake.Task.WaitAsync(cancellationToken);
        }
    }

    /// <summary>Throws if the login shows nothing about the server, for example because the probe's role is missing.</summary>
    private static string? Judge(ProbeResult login)
    {
        if (login.IsSuccess)
        {
            return null;
        }

        if (login.Outcome is ProbeOutcome.Failed or ProbeOutcome.Unreachable)
        {
            return $"a client cannot write through the virtual address: {login.Detail}";
        }

        throw new PgClusterException(Reason.InvalidConfiguration, $"no login shows that the address reaches the primary: {login.Detail}")
        {
            Remedy = login.Remedy ?? $"run Update-PgCluster, and admit the role {ProbeRole.Name} from all nodes to the database postgres",
        };
    }

    private async Task RunPassAsync(CancellationToken cancellationToken)
    {
        var facts = GatherFacts();
        var step = PrimaryAddressRule.Decide(facts);
        if (step == AddressStep.Release)
        {
            _hadAddress = false;
            _missedHeartbeats = 0;
            _awaitsConfirmation = false;
            var isReplaced = PrimaryAddressRule.FindSuccessor(facts) is not null || _site.IsRemote;
            await Local.ReleaseAsync(PrimaryAddressRule.FindReasonToRelease(facts)!, isReplaced, cancellationToken);
            return;
        }

        _missedHeartbeats = facts.IsConfirmed ? 0 : _missedHeartbeats + 1;
        _awaitsConfirmation = !facts.IsConfirmed;
        var isInContact = HasMajority(AddressTiming.Heartbeat * 2);
        if (step == AddressStep.Hold)
        {
            _hadAddress = true;
            AppointSelf();
            await Local.HoldAsync("it is the primary", isInContact, _timing.Timeout / 2, cancellationToken);
        }
        else if (step == AddressStep.Withdraw)
        {
            await Local.ReleaseAsync("neither a majority of the agents nor etcd responds", isReplaced: false, cancellationToken);
        }

        _peers.Send(Describe(withClients: true), _timing.Timeout, cancellationToken);
        _store.Update(known: null, needsReports: !isInContact, _timing.Suspicion, cancellationToken);
    }

    private PrimaryAddressFacts GatherFacts()
    {
        _hadAddress ??= _host.IsAssigned();
        var heard = _others.Values.Where(other => Age(other.At) < _timing.Timeout).Select(other => other.Status);
        var reported = _store.Within(_timing.Timeout, known: null) ?? [];
        return new(Self, _server.Status)
        {
            LeaderTimeline = LeaderTimeline,
            Yields = _lease.Yields,
            HadAddress = _hadAddress.Value,
            Others = [.. heard.Concat(reported).OrderBy(other => other.Node, StringComparer.Ordinal)],
            IsConfirmed = IsConfirmed,
            IsCutOff = _missedHeartbeats * AddressTiming.Heartbeat >= _timing.Timeout,
        };
    }

    private bool HasMajority(TimeSpan age) => AddressRule.IsMajority(_peers.Within(age).Length + 1, _site.OwnSite.Nodes.Count);

    /// <summary>Tests regularly whether this host could serve the address, so that a planned failover avoids one that could not.</summary>
    private async Task CheckHostAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            await Task.Delay(_node.Time.AlignToTick(_node.Config.Agent.ProbeInterval), _node.Time, cancellationToken);
            _hostFault = await FindHostFaultAsync(cancellationToken);
        }
    }

    /// <summary>A server that is down listens nowhere, which other checks report.</summary>
    private async Task<string?> FindHostFaultAsync(CancellationToken cancellationToken)
    {
        if (!IsServerUp)
        {
            return null;
        }

        try
        {
            await _host.CheckAsync(cancellationToken);
            return null;
        }
        catch (PgClusterException e)
        {
            return e.Message;
        }
    }

    private void Receive(AddressMessage message)
    {
        var sender = message.Sender;
        if (!_site.SitePeers.Contains(sender.Node))
        {
            return;
        }

        Learn(message.Record);
        if (message.Clients is { } clients)
        {
            Local.NoteClients(sender.Node, clients);
        }

        var knownTimeline = _others.GetValueOrDefault(sender.Node).Status?.LeaderTimeline;
        var isNewClaim = sender.LeaderTimeline is not null && sender.LeaderTimeline != knownTimeline;

        // The sender's callers may include a successor that does not reach this node.
        var leadersAmongCallers = (message.Callers ?? []).Where(caller => caller.LeaderTimeline is not null);
        foreach (var status in leadersAmongCallers.Append(sender))
        {
            _others[status.Node] = (status, _node.Time.GetTimestamp());
        }

        // Only a new claim wakes the loop. Each pass sends messages, whose responses would otherwise start the next pass at once.
        if (isNewClaim)
        {
            _wake.TrySetResult();
        }

        WakeIfConfirmed();
    }

    /// <summary>Wakes the loop at the first confirmation, so that a new leader takes the address without delay.</summary>
    private void WakeIfConfirmed()
    {
        if (_awaitsConfirmation && IsConfirmed)
        {
            _awaitsConfirmation = false;
            _wake.TrySetResult();
        }
    }

    private Func<CancellationToken, Task> WakeAtChangesOf(string key)
    {
        var (_, watch) = _etcd.Watch(key, _ => _wake.TrySetResult());
        return watch;
    }

    private void Learn(AddressRecord? record)
    {
        if (record is { Node: not null } && record.Supersedes(_record))
        {
            _record = record;
        }
    }

    private void AppointSelf()
    {
        var known = _record;
        if (known?.Node != Self)
        {
            _record = new(Self, (known?.Term ?? 0) + 1, $"{Self} is the primary");
        }
    }

    private AddressMessage Describe(bool withClients) =>
        new(Status, _record, HearsHolder: Local.IsHeld, withClients ? Local.Clients : null);

    private TimeSpan Age(long timestamp) => _node.Time.GetElapsedTime(timestamp);
}
