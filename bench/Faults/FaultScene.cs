using System.Diagnostics;
using PgCluster.Bench.Hosts;
using PgCluster.Playground.Hosts;

namespace PgCluster.Bench.Faults;

/// <summary>What a fault is done to.</summary>
internal sealed class FaultScene(
    HostCluster cluster, SoundRoles roles, Random random, TimeSpan hold, Action<string> say, CancellationToken cancellationToken)
{
    private readonly List<string> _broken = [];

    public HostCluster Cluster => cluster;

    public Random Random => random;

    public TimeSpan Hold => hold;

    public CancellationToken Token => cancellationToken;

    /// <summary>Who was the primary when it began.</summary>
    public string Primary => roles.Primary;

    /// <summary>Who was the synchronous standby when it began.</summary>
    public string Synchronous => roles.Synchronous;

    public NamespaceHost PrimaryHost => cluster.Host(roles.Primary);

    public IEnumerable<NamespaceHost> StandbyHosts => cluster.DatabaseHosts.Where(host => host.Name != roles.Primary);

    /// <summary>Every host but the primary's, that of the application included.</summary>
    public IEnumerable<NamespaceHost> OtherHosts => cluster.Network.Hosts.Where(host => host.Name != roles.Primary);

    /// <summary>When the first harm was done, as a timestamp; 0 before.</summary>
    public long HarmedAt { get; private set; }

    /// <summary>The invariants of this fault that broke.</summary>
    public IReadOnlyList<string> Broken => _broken;

    /// <summary>Records that an invariant of this fault broke.</summary>
    public void Broke(string what) => _broken.Add(what);

    /// <summary>Runs SQL on a node as the superuser, and returns the first value.</summary>
    public async Task<string> QueryAsync(string node, string sql)
    {
        await using var source = DirectSource.Open(cluster.Host(node).Address, "postgres", TimeSpan.FromSeconds(30));
        await using var command = source.CreateCommand(sql);
        return await command.ExecuteScalarAsync(cancellationToken) as string ?? "";
    }

    /// <summary>A planned failover, which must succeed.</summary>
    public async Task FailOverAsync()
    {
        var request = new FailoverRequest { Why = "fault suite", Actor = "fault suite" };
        Done("planned failover");
        var report = await (await cluster.Client.PrepareAsync(request, cancellationToken)).RunAsync(null, cancellationToken);
        if (report.Outcome != OperationOutcome.Succeeded)
        {
            throw new InvalidOperationException($"the failover {report.Outcome}: {report.Error}");
        }
    }

    /// <summary>Switches nodes on, one after the other.</summary>
    public async Task BootAsync(params string[] nodes)
    {
        foreach (var node in nodes)
        {
            await cluster.BootAsync(cluster.Host(node), cancellationToken);
            Done($"switched {node} on");
        }
    }

    /// <summary>Something was done to the cluster.</summary>
    public void Done(string what)
    {
        HarmedAt = HarmedAt == 0 ? Stopwatch.GetTimestamp() : HarmedAt;
        say(what);
    }

    /// <summary>Waits as long as the fault lasts.</summary>
    public Task HoldAsync() => Task.Delay(hold, cancellationToken);

    /// <summary>Waits for a time that only chance knows.</summary>
    public Task AnyMomentAsync(double mostSeconds) =>
        Task.Delay(TimeSpan.FromSeconds(random.NextDouble() * mostSeconds), cancellationToken);
}
