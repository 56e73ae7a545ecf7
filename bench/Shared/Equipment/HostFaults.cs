using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using PgCluster.Adapters.Process;
using PgCluster.Playground.Hosts;

namespace PgCluster;

/// <summary>What tests and benchmarks do to hosts: network partitions, freezes and power cuts.</summary>
internal static class HostFaults
{
    // A station that does not exist: the bridge floods its frames, and every host drops them.
    private const string Nobody = "02:00:c6:12:ff:ff";

    private static readonly TimeSpan Budget = TimeSpan.FromSeconds(20);
    private static readonly ConditionalWeakTable<HostNetwork, ConcurrentDictionary<(NamespaceHost, NamespaceHost), bool>> Cuts = [];

    extension(HostNetwork network)
    {
        /// <summary>Opens a set that another process has created, to add hosts from inside the bridge's namespace.</summary>
        internal static HostNetwork Open(string root, TimeProvider time) =>
            HostNetworkState.TryRead(root) is { Hub: not null } state
                ? new HostNetwork(root, state, time)
                : throw new PgClusterException(Reason.PlaygroundNotFound, $"No hosts are in {root}.") { Target = root };

        internal static Task<IReadOnlyList<string>> RemoveAbandonedAsync(
            HostNetworkOptions options, TimeProvider time, CancellationToken cancellationToken) =>
            HostNetworkRemoval.RunAbandonedAsync(HostNetwork.BaseDirectory(options), time, cancellationToken);

        /// <summary>Switches a host off and removes it with its disk.</summary>
        internal async Task DiscardAsync(NamespaceHost host, CancellationToken cancellationToken)
        {
            await host.PowerOffAsync(cancellationToken);
            await UndoCutsAsync(network, cut => cut.From == host || cut.To == host);
            network.Hosts.Remove(host);
            await network.RunAtHubAsync("umount", host.Disk);
            Directory.Delete(host.Disk);
        }

        /// <summary>Silently drops what <paramref name="from"/> sends to <paramref name="to"/>. The other direction still works.</summary>
        internal async Task CutOneWayAsync(NamespaceHost from, NamespaceHost to)
        {
            CutsOf(network)[(from, to)] = true;
            if (from.IsOn)
            {
                await SendToAsync(from, to, Nobody);
            }
        }

        /// <summary>Drops all traffic between the two hosts.</summary>
        internal async Task CutAsync(NamespaceHost one, NamespaceHost other)
        {
            await network.CutOneWayAsync(one, other);
            await network.CutOneWayAsync(other, one);
        }

        /// <summary>Undoes every cut and plugs every cable in.</summary>
        internal async Task HealAsync()
        {
            await UndoCutsAsync(network, _ => true);
            foreach (var host in network.Hosts.Where(host => host.IsOn))
            {
                await host.PlugAsync();
            }
        }
    }

    extension(NamespaceHost host)
    {
        /// <summary>Stops every process in it, as a machine that hangs; they are stopped when this returns.</summary>
        internal async Task FreezeAsync(CancellationToken cancellationToken)
        {
            var began = host.Time.GetTimestamp();

            // Again, until nobody is left who could have started another one in between.
            while (HostProcesses.In(host.Space).Where(process => !IsStopped(process)).ToList() is { Count: > 0 } running)
            {
                foreach (var process in running)
                {
                    process.Signal(UnixSignal.Stop);
                }

                if (host.Time.GetElapsedTime(began) > Budget)
                {
                    throw new PgClusterException(
                        Reason.PlaygroundFailed, $"{running.Count} processes of {host.Name} do not stop.") { Target = host.Name };
                }

                await Task.Delay(TimeSpan.FromMilliseconds(1), host.Time, cancellationToken);
            }
        }

        /// <summary>Lets every process in it go on.</summary>
        internal void Thaw()
        {
            foreach (var process in HostProcesses.In(host.Space))
            {
                process.Signal(UnixSignal.Continue);
            }
        }

        /// <summary>Pulls its cable: nothing passes from it or to it, and nobody is told.</summary>
        internal Task UnplugAsync() => host.Network.RunAtHubAsync("ip", "link", "set", host.Port, "down");

        /// <summary>Plugs its cable in.</summary>
        internal Task PlugAsync() => host.Network.RunAtHubAsync("ip", "link", "set", host.Port, "up");

        /// <summary>Cuts its power: no process has another word, no connection ends. Its disk stays.</summary>
        internal async Task PowerOffAsync(CancellationToken cancellationToken)
        {
            if (host.Init is not { } init || !init.IsRunning)
            {
                return;
            }

            // First the cable, else the kernel would end its connections in an orderly way.
            await host.UnplugAsync();
            init.Signal(UnixSignal.Kill);
            await init.WaitForExitAsync(host.Time, cancellationToken);

            // The kernel takes the port away with the dead namespace, but only when it has time for it; the same one is to be had at once.
            await ProgramRunner.RunAsync(
                host.Network.AtHub(new ProgramCommand("ip", ["link", "delete", host.Port])), Budget, host.Time, cancellationToken);
            host.Network.Save(host, null);
        }

        /// <summary>Switches it on again. Nothing runs in it yet, and only its disk and its cuts are as before.</summary>
        internal async Task PowerOnAsync(CancellationToken cancellationToken)
        {
            if (!host.IsOn)
            {
                await host.CreateAsync(cancellationToken);
                foreach (var (_, to) in CutsOf(host.Network).Keys.Where(cut => cut.From == host))
                {
                    await SendToAsync(host, to, Nobody);
                }
            }
        }
    }

    extension(HostUnit unit)
    {
        /// <summary>SIGKILL for it, and nobody starts it again. It is gone when this returns, and with it what it listened on.</summary>
        internal async Task StopAsync(CancellationToken cancellationToken)
        {
            var process = unit.Process;
            unit.Started?.Signal(UnixSignal.Kill);
            unit.Started = null;
            if (process is { } program)
            {
                program.Signal(UnixSignal.Kill);
                await program.WaitForExitAsync(unit.Host.Time, cancellationToken);
            }
        }

        /// <summary>A signal for the program; one that does not run is an error.</summary>
        internal void Signal(UnixSignal signal)
        {
            if (unit.Process is not { } process || !process.Signal(signal))
            {
                throw new InvalidOperationException($"{unit.Name} does not run");
            }
        }
    }

    private static ConcurrentDictionary<(NamespaceHost From, NamespaceHost To), bool> CutsOf(HostNetwork network) =>
        Cuts.GetOrCreateValue(network);

    private static async Task UndoCutsAsync(HostNetwork network, Func<(NamespaceHost From, NamespaceHost To), bool> isMeant)
    {
        foreach (var (from, to) in CutsOf(network).Keys.Where(isMeant))
        {
            if (from.IsOn)
            {
                await SendToAsync(from, to, null);
            }

            CutsOf(network).TryRemove((from, to), out _);
        }
    }

    /// <summary>Sends what is meant for a peer to another station; null for the peer itself again.</summary>
    private static Task<string> SendToAsync(NamespaceHost host, NamespaceHost peer, string? station) => host.RunAsync(
        new ProgramCommand("ip", station is null
            ? ["neighbour", "delete", peer.Address, "dev", "eth0"]
            : ["neighbour", "replace", peer.Address, "lladdr", station, "nud", "permanent", "dev", "eth0"]),
        CancellationToken.None);

    private static bool IsStopped(ProcessIdentity process) =>
        ProcessStat.Read(process.Pid) is not { State: not ('T' or 't') } || !process.IsRunning;
}
