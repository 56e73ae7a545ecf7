using System.Globalization;
using PgCluster.Adapters.Process;

namespace PgCluster.Playground.Hosts;

/// <summary>
/// Hosts on this machine: each is a set of namespaces (network, mounts, host name, IPC, process ids) and hangs by one cable on a bridge
/// that stands in a namespace of its own, from which no way leads out unless this machine is connected. All of it lives as long as its
/// processes and leaves nothing behind but a directory. Addresses are of 198.18.0.0/24, a network that is reserved for tests (RFC 2544).
/// For root only.
/// </summary>
internal sealed class HostNetwork
{
    /// <summary>Address of the bridge: what runs in its namespace reaches every host.</summary>
    internal const string Address = "198.18.0.1";

    /// <summary>Address of this machine on the network of the hosts, where it is connected to it.</summary>
    internal const string MachineAddress = "198.18.0.2";

    /// <summary>The interface it is connected by.</summary>
    internal const string MachineInterface = "pgplayground";

    /// <summary>The bridge's end of the cable to this machine.</summary>
    internal const string MachinePort = "machine";

    /// <summary>The network of all hosts.</summary>
    internal const string Network = "198.18.0.0/24";

    private const int FirstHost = 11;

    // Whoever uses a part of it for something else is not to lose that.
    private const string Reserved = "198.18.0.0/15";

    private static readonly TimeSpan Budget = TimeSpan.FromSeconds(20);

    private readonly Lock _gate = new();
    private HostNetworkState _state;

    internal HostNetwork(string root, HostNetworkState state, TimeProvider time)
    {
        Root = root;
        _state = state;
        Time = time;
    }

    /// <summary>The set's directory. Below it each host's disk is mounted, in the hub's and the hosts' own mount namespaces.</summary>
    internal string Root { get; }

    internal string Name => _state.Name;

    internal TimeProvider Time { get; }

    internal List<NamespaceHost> Hosts { get; } = [];

    internal ProcessIdentity Hub => _state.Hub!.Identity;

    /// <summary>Variables of every process of the set.</summary>
    internal IReadOnlyDictionary<string, string?> Environment =>
        new Dictionary<string, string?> { [HostNetworkRemoval.Marker] = _state.Id };

    /// <summary>Makes the bridge, after having taken away what makers that are gone left behind.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.NotSupportedHere"/>, also where namespaces are forbidden;
    /// <see cref="Reason.AccessDenied"/>; <see cref="Reason.MissingProgram"/>; <see cref="Reason.InvalidArgument"/>.</exception>
    internal static async Task<HostNetwork> CreateAsync(HostNetworkOptions options, TimeProvider time, CancellationToken cancellationToken)
    {
        HostRequirements.Check();
        var parent = BaseDirectory(options);
        await HostNetworkRemoval.RunAbandonedAsync(parent, time, cancellationToken);
        var id = Guid.NewGuid().ToString("N");
        var name = options.Name ?? "h" + id[..8];
        PlaygroundName.Validate(name);
        var root = Path.Combine(parent, name);
        if (Directory.Exists(root))
        {
            throw new PgClusterException(
                Reason.InvalidArgument, $"a host network named '{name}' already exists in {root}") { Target = name };
        }

        Directory.CreateDirectory(root);
        var owner = ProcessIdentity.Find(System.Environment.ProcessId)!.Value;
        var state = new HostNetworkState
        {
            Id = id,
            Name = name,
            BootId = BootId.Current,
            Owner = options.OutlivesMaker ? null : HostNetworkState.HostProcess.Of("owner", owner),
        };
        state.Save(root);
        var network = new HostNetwork(root, state, time);
        try
        {
            await network.StartHubAsync(cancellationToken);
            return network;
        }
        catch
        {
            await network.RemoveAsync(CancellationToken.None);
            throw;
        }
    }

    /// <summary>
    /// Adds a host and switches it on. What it has written is kept when it is switched off, but not when the set is taken away.
    /// </summary>
    internal async Task<NamespaceHost> AddAsync(HostOptions options, CancellationToken cancellationToken)
    {
        PlaygroundName.Validate(options.Name);
        var number = Enumerable.Range(FirstHost, 200).First(free => Hosts.All(other => other.Number != free));
        var host = new NamespaceHost(this, options, number);
        Directory.CreateDirectory(host.Disk);
        List<string> limits = [string.Create(CultureInfo.InvariantCulture, $"size={options.DiskMegabytes}m"), "mode=755"];
        if (options.DiskOwner is { } owner)
        {
            limits.Add(string.Create(CultureInfo.InvariantCulture, $"uid={owner.UserId},gid={owner.GroupId}"));
        }

        await RunAtHubAsync("mount", "-t", "tmpfs", "-o", string.Join(',', limits), "tmpfs", host.Disk);
        Hosts.Add(host);
        await host.CreateAsync(cancellationToken);
        return host;
    }

    /// <summary>
    /// Connects the network that this process is in: every program there reaches the hosts, and they reach it. The cable goes with the
    /// bridge. Only one set at a time can be connected.
    /// </summary>
    /// <exception cref="PgClusterException"><see cref="Reason.InvalidArgument"/>: the addresses are taken.</exception>
    internal async Task ConnectAsync(CancellationToken cancellationToken)
    {
        await ThrowIfTakenAsync(Time, cancellationToken);
        await RunAtHubAsync(
            "ip", "link", "add", MachinePort, "type", "veth", "peer", "name", MachineInterface, "netns",
            System.Environment.ProcessId.ToString(CultureInfo.InvariantCulture));
        lock (_gate)
        {
            _state = _state with { IsConnected = true };
            _state.Save(Root);
        }

        await RunAtHubAsync("ip", "link", "set", MachinePort, "master", "br0", "up");
        foreach (string[] arguments in new[]
        {
            new[] { "address", "add", MachineAddress + "/24", "dev", MachineInterface }, ["link", "set", MachineInterface, "up"]
        })
        {
            await ProgramRunner.RunCheckedAsync(
                new ProgramCommand("ip", arguments), Reason.PlaygroundFailed, Budget, Time, cancellationToken);
        }
    }

    /// <summary>Says no when this process's network has a use for the addresses of the hosts already.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.InvalidArgument"/>, naming the route.</exception>
    internal static async Task ThrowIfTakenAsync(TimeProvider time, CancellationToken cancellationToken)
    {
        var routes = await ProgramRunner.RunCheckedAsync(
            new ProgramCommand("ip", ["-4", "-oneline", "route", "show", "root", Reserved]), Reason.PlaygroundFailed, Budget, time,
            cancellationToken);
        if (routes.Trim() is { Length: > 0 } taken)
        {
            throw new PgClusterException(
                Reason.InvalidArgument,
                $"the playground needs the network {Network}, which is already in use on this machine (ip route: "
                    + $"{taken.Split('\n')[0].Trim()}); remove the playground or test that uses it, or delete the route")
            {
                Target = Network,
            };
        }
    }

    /// <summary>Directory of a host's disk, whether it is there yet or not.</summary>
    internal string DiskOf(string host) => Path.Combine(Root, host);

    /// <summary>
    /// The same command, run in the bridge's namespace, from where every host and every disk can be reached. The directory it starts in is
    /// the root.
    /// </summary>
    internal ProgramCommand AtHub(ProgramCommand command) => At(Hub, command);

    /// <inheritdoc cref="AtHub"/>
    internal static ProgramCommand At(ProcessIdentity hub, ProgramCommand command) => command with
    {
        FileName = "nsenter",
        Arguments = [.. Target(hub.Pid), "--net", "--mount", "--", command.FileName, .. command.Arguments],
    };

    /// <summary>Ends everything that runs in it and deletes it.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.PlaygroundFailed"/>.</exception>
    internal Task RemoveAsync(CancellationToken cancellationToken) =>
        HostNetworkRemoval.RunAsync(Root, HostNetworkState.TryRead(Root) ?? _state, Time, cancellationToken);

    internal static string[] Target(int pid) => ["--target", pid.ToString(CultureInfo.InvariantCulture)];

    /// <summary>Runs a program to its end in the bridge's namespace.</summary>
    internal Task RunAtHubAsync(string program, params string[] arguments) => ProgramRunner.RunCheckedAsync(
        AtHub(new ProgramCommand(program, arguments) { Environment = Environment }), Reason.PlaygroundFailed, Budget, Time,
        CancellationToken.None);

    /// <summary>Writes down the first process of a host, or that it has none any more.</summary>
    internal void Save(NamespaceHost host, ProcessIdentity? init)
    {
        lock (_gate)
        {
            var others = _state.Inits.Where(other => other.Name != host.Name);
            _state = _state with
            {
                Inits = init is { } process ? [.. others, HostNetworkState.HostProcess.Of(host.Name, process)] : [.. others]
            };
            _state.Save(Root);
        }
    }

    internal static string BaseDirectory(HostNetworkOptions options) =>
        Path.GetFullPath(options.BaseDirectory ?? "/var/tmp/pgcluster-hosts");

    private async Task StartHubAsync(CancellationToken cancellationToken)
    {
        var log = Path.Combine(Root, "hub.log");
        using var process = await DetachedProcess.StartAsync(
            new ProgramCommand("unshare", ["--net", "--mount", "--", "/bin/sh", "-c", HostScripts.Hub, "hub", Address + "/24"])
            {
                Environment = Environment,
                WorkingDirectory = "/",
            },
            log, cancellationToken);
        if (ProcessIdentity.Find(process.Id) is { } hub)
        {
            _state = _state with { Hub = HostNetworkState.HostProcess.Of("hub", hub) };
            _state.Save(Root);
            var began = Time.GetTimestamp();
            while (hub.IsRunning && Time.GetElapsedTime(began) < Budget)
            {
                var isUp = await ProgramRunner.RunAsync(
                    AtHub(new ProgramCommand("ip", ["link", "show", "br0", "up"])), Budget, Time, cancellationToken);
                if (isUp.Output.Contains("br0", StringComparison.Ordinal))
                {
                    return;
                }

                await Task.Delay(TimeSpan.FromMilliseconds(5), Time, cancellationToken);
            }
        }

        throw new PgClusterException(
            Reason.NotSupportedHere,
            $"could not create network namespaces or bridges on this machine: {LogTail.Read(log)}") { Target = Name };
    }
}

/// <summary>What a set of hosts is to be.</summary>
internal sealed record HostNetworkOptions
{
    /// <summary>Its name; null for one that nobody else has.</summary>
    internal string? Name { get; init; }

    /// <summary>Directory below which sets are; null for pgcluster-hosts in /var/tmp.</summary>
    internal string? BaseDirectory { get; init; }

    /// <summary>True when it is to stay after the process that made it has ended; else the next one that is made takes it away.</summary>
    internal bool OutlivesMaker { get; init; }
}
