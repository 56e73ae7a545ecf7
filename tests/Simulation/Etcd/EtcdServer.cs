namespace PgCluster.Tests.Simulation.Etcd;

/// <summary>An etcd cluster as one linearizable service. Without a quorum its process is frozen.</summary>
internal sealed class EtcdServer
{
    private readonly Dictionary<long, Lease> _leases = [];
    private readonly List<StoreEvent> _events = [];
    private SortedList<string, Key> _keys = new(StringComparer.Ordinal);
    private long _lastLease;

    public EtcdServer(World world, string host = "etcd") => Process = world.AddHost(host).Spawn("server");

    /// <summary>Raised for each put and delete.</summary>
    public event Action<StoreEvent>? Changed;

    public event Action? Restored;

    /// <summary>Raised when a client has read a single key.</summary>
    public event Action<string>? KeyRead;

    public SimulatedProcess Process { get; private set; }

    public Host Host => Process.Host;

    public long Revision { get; private set; } = 1;

    /// <summary>True while its quota is exceeded: it refuses puts and new leases.</summary>
    public bool IsFull { get; set; }

    /// <summary>The value of <c>--bump-revision</c> for a restore.</summary>
    public long RevisionBump { get; set; }

    public static string KeyOf(StoreEvent change) => change is StoreEvent.Put put ? put.Entry.Key : ((StoreEvent.Delete)change).Key;

    public StoreEntry? Get(string key) => _keys.GetValueOrDefault(key)?.Entry;

    public StoreEntry? GetForClient(string key)
    {
        var entry = Get(key);
        KeyRead?.Invoke(key);
        return entry;
    }

    public List<StoreEntry> List(string prefix)
    {
        List<StoreEntry> found = [];
        for (var i = 0; i < _keys.Count; i++)
        {
            if (_keys.GetKeyAtIndex(i).StartsWith(prefix, StringComparison.Ordinal))
            {
                found.Add(_keys.GetValueAtIndex(i).Entry);
            }
        }

        return found;
    }

    public IEnumerable<StoreEvent> EventsFrom(long revision) => _events.Skip(_events.FindLastIndex(e => e.Revision < revision) + 1);

    public StoreCommit Commit(IReadOnlyList<StoreCondition> conditions, IReadOnlyList<StoreOperation> operations)
    {
        if (!conditions.All(Holds))
        {
            return new(false, Revision);
        }

        foreach (var put in operations.OfType<StoreOperation.Put>())
        {
            RefuseIfFull();
            if (put.Lease is { } lease && !_leases.ContainsKey(lease.Id))
            {
                throw new PgClusterException(Reason.LockLost, "etcd does not know the lease");
            }
        }

        var revision = Revision + 1;
        foreach (var operation in operations)
        {
            var before = Get(operation.Key);
            if (operation is StoreOperation.Put put)
            {
                var entry = new StoreEntry(put.Key, put.Value, before?.CreateRevision ?? revision, revision, (before?.Version ?? 0) + 1)
                {
                    IsLeased = put.Lease is not null,
                };
                _keys[put.Key] = new(entry, put.Lease?.Id ?? 0);
                Publish(new StoreEvent.Put(entry));
            }
            else if (_keys.Remove(operation.Key))
            {
                Publish(new StoreEvent.Delete(operation.Key, revision));
            }
        }

        return new(true, Revision);
    }

    public long Grant(TimeSpan timeToLive)
    {
        RefuseIfFull();
        Watch(++_lastLease, timeToLive);
        return _lastLease;
    }

    /// <summary>False when the lease is gone.</summary>
    public bool Renew(long id)
    {
        if (_leases.GetValueOrDefault(id) is not { } lease || lease.End <= Process.World.Now)
        {
            return false;
        }

        lease.End = Process.World.Now + lease.TimeToLive;
        return true;
    }

    public bool Revoke(long id) =>
        _leases.Remove(id)
        && Commit([], [.. _keys.Where(k => k.Value.Lease == id).Select(k => new StoreOperation.Delete(k.Key))]).Succeeded;

    /// <summary>A newly elected etcd leader gives every lease its full time again.</summary>
    public void ExtendLeases()
    {
        foreach (var lease in _leases.Values)
        {
            lease.End = Process.World.Now + lease.TimeToLive;
        }
    }

    /// <summary>Takes a snapshot. The action that is returned starts the stopped server from it.</summary>
    public Action TakeSnapshot()
    {
        var (keys, revision) = (new SortedList<string, Key>(_keys, StringComparer.Ordinal), Revision);
        var leases = _leases.Select(l => (l.Key, l.Value.TimeToLive)).ToList();
        return () =>
        {
            Process.Kill();
            (Process, _keys, Revision) = (Host.Spawn("server"), keys, revision + RevisionBump);
            _events.RemoveAll(e => e.Revision > revision);
            _leases.Clear();
            leases.ForEach(l => Watch(l.Key, l.TimeToLive));
            Restored?.Invoke();
        };
    }

    private void Watch(long id, TimeSpan timeToLive)
    {
        var lease = _leases[id] = new(timeToLive) { End = Process.World.Now + timeToLive };
        Check();

        void Check()
        {
            var left = lease.End - Process.World.Now;
            if (left <= TimeSpan.Zero)
            {
                Revoke(id);
            }
            else if (_leases.ContainsKey(id))
            {
                // etcd looks for expired leases twice a second.
                Process.Post(left + Process.World.Dice.Between(TimeSpan.Zero, Ms(500)), Check);
            }
        }
    }

    private void Publish(StoreEvent change)
    {
        Revision = change.Revision;
        _events.Add(change);
        Changed?.Invoke(change);
    }

    private void RefuseIfFull()
    {
        if (IsFull)
        {
            throw new PgClusterException(Reason.StoreFull, "etcd's database space is exceeded");
        }
    }

    private bool Holds(StoreCondition condition) => condition switch
    {
        StoreCondition.Absent => Get(condition.Key) is null,
        StoreCondition.ModRevisionIs mod => (Get(mod.Key)?.ModRevision ?? 0) == mod.ModRevision,
        StoreCondition.CreateRevisionIs create => (Get(create.Key)?.CreateRevision ?? 0) == create.CreateRevision,
        StoreCondition.ValueIs value => Get(value.Key)?.Value == value.Value,
        _ => throw new NotSupportedException(condition.ToString()),
    };

    private sealed record Key(StoreEntry Entry, long Lease);

    private sealed record Lease(TimeSpan TimeToLive)
    {
        public TimeSpan End { get; set; }
    }
}
