using System.Collections.Concurrent;
using System.ComponentModel;
using System.Diagnostics;
using System.Runtime.InteropServices;
using System.Text;

namespace PgCluster.Bench.Networks;

/// <summary>
/// An Ethernet switch between tap devices that delays and drops frames, because many kernels lack netem. Port 0 is the workstation with
/// the clients, and port N is the host pg0N.
/// </summary>
internal sealed partial class Switch
{
    public const int Ports = 8;

    private const int LargestFrame = 2048;

    // The workstation stands in for the processes of the application's host, so the link between the two is perfect.
    private const int ApplicationPort = 4;

    private readonly int[] _devices = [.. Enumerable.Range(0, Ports).Select(port => OpenTap(DeviceOf(port)))];

    // One queue for each delay, so that each is in the order of delivery.
    private readonly BlockingCollection<(long Due, int Port, byte[] Frame)> _withinSite = [], _betweenSites = [];
    private int _cutPorts;

    public TimeSpan RoundTrip { get; set; }

    public TimeSpan SiteRoundTrip { get; set; }

    /// <summary>The place of each port. Frames between two places take <see cref="SiteRoundTrip"/>.</summary>
    public string?[] Sites { get; } = new string[Ports];

    /// <summary>The share of the frames between two hosts that is dropped. The workstation loses none.</summary>
    public double Loss { get; set; }

    public static string DeviceOf(int port) => FormattableString.Invariant($"tap{port}");

    /// <summary>Drops all frames from and to these ports, and no others.</summary>
    public void Cut(params int[] ports) => Volatile.Write(ref _cutPorts, ports.Sum(port => 1 << port));

    /// <summary>Forwards frames until the process exits.</summary>
    public void Start()
    {
        var receivers = Enumerable.Range(0, Ports).Select(port => (ThreadStart)(() => Receive(port)));
        foreach (var work in receivers.Append(() => Deliver(_withinSite)).Append(() => Deliver(_betweenSites)))
        {
            new Thread(work) { IsBackground = true }.Start();
        }
    }

    private static int OpenTap(string name)
    {
        const int ReadWriteCloseOnExec = 0x80002;
        const uint SetInterface = 0x400454ca;

        // A struct ifreq with the flags IFF_TAP and IFF_NO_PI.
        var request = new byte[40];
        Encoding.ASCII.GetBytes(name, request);
        BitConverter.TryWriteBytes(request.AsSpan(16), (short)0x1002);
        var device = Open("/dev/net/tun", ReadWriteCloseOnExec);
        return device >= 0 && Control(device, SetInterface, request) == 0
            ? device
            : throw new Win32Exception(Marshal.GetLastPInvokeError());
    }

    /// <summary>A host's address is 02:00:00:00:00:0N.</summary>
    private static IEnumerable<int> DestinationsOf(byte[] frame) =>
        (frame[0] & 1) == 1 ? Enumerable.Range(0, Ports) : frame is [2, 0, 0, 0, 0, < Ports and var host, ..] ? [host] : [0];

    private void Receive(int from)
    {
        // A real switch does not wait for the servers' processor.
        _ = SetPriority(0, 0, -20);
        var buffer = new byte[LargestFrame];
        while (true)
        {
            if (Read(_devices[from], buffer, LargestFrame) is > 0 and var length)
            {
                var frame = buffer[..(int)length];
                foreach (var to in DestinationsOf(frame).Where(to => to != from))
                {
                    Forward(from, to, frame);
                }
            }
        }
    }

    private void Forward(int from, int to, byte[] frame)
    {
        var isLocal = (from, to) is (0, ApplicationPort) or (ApplicationPort, 0);
        var isCut = !isLocal && (Volatile.Read(ref _cutPorts) & ((1 << from) | (1 << to))) != 0;
        if (isCut || (from != 0 && to != 0 && Random.Shared.NextDouble() < Loss))
        {
            return;
        }

        var (queue, roundTrip) = Sites[from] == Sites[to] ? (_withinSite, RoundTrip) : (_betweenSites, SiteRoundTrip);
        if (isLocal || roundTrip == TimeSpan.Zero)
        {
            _ = Write(_devices[to], frame, frame.Length);
        }
        else
        {
            queue.Add((Stopwatch.GetTimestamp() + (long)(roundTrip.TotalSeconds / 2 * Stopwatch.Frequency), to, frame));
        }
    }

    private void Deliver(BlockingCollection<(long Due, int Port, byte[] Frame)> queue)
    {
        _ = SetPriority(0, 0, -20);
        foreach (var (due, port, frame) in queue.GetConsumingEnumerable())
        {
            if (Stopwatch.GetElapsedTime(Stopwatch.GetTimestamp(), due).TotalMicroseconds is > 0 and var left)
            {
                _ = SleepMicroseconds((uint)left);
            }

            _ = Write(_devices[port], frame, frame.Length);
        }
    }

    [LibraryImport("libc", EntryPoint = "open", StringMarshalling = StringMarshalling.Utf8, SetLastError = true)]
    private static partial int Open(string path, int flags);

    [LibraryImport("libc", EntryPoint = "ioctl", SetLastError = true)]
    private static partial int Control(int device, nuint command, [In, Out] byte[] request);

    [LibraryImport("libc", EntryPoint = "read")]
    private static partial nint Read(int device, [Out] byte[] buffer, nint length);

    [LibraryImport("libc", EntryPoint = "write")]
    private static partial nint Write(int device, [In] byte[] buffer, nint length);

    [LibraryImport("libc", EntryPoint = "usleep")]
    private static partial int SleepMicroseconds(uint microseconds);

    [LibraryImport("libc", EntryPoint = "setpriority")]
    private static partial int SetPriority(int which, int who, int niceness);
}
