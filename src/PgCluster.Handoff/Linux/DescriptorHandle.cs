using System.Net.Sockets;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace PgCluster.Handoff.Linux;

/// <summary>A file descriptor of any kind. It is closed when it is disposed, and child processes do not inherit it.</summary>
internal sealed class DescriptorHandle : SafeHandleMinusOneIsInvalid
{
    private static readonly Lock Sync = new();

    // Where the search for the next number begins.
    private static int _next;

    /// <summary>Owns a descriptor.</summary>
    public DescriptorHandle(int descriptor)
        : base(ownsHandle: true) => SetHandle(descriptor);

    /// <summary>Duplicates a handle. Closing either descriptor leaves the other open.</summary>
    /// <exception cref="HandoffException">System: this process may not have more descriptors.</exception>
    public static DescriptorHandle DuplicateOf(SafeHandle handle) => new(Duplicate(handle));

    /// <summary>Duplicates this descriptor as a <see cref="Socket"/>.</summary>
    /// <exception cref="HandoffException">System: too many files are open, or the descriptor is not a socket.</exception>
    public Socket ToSocket()
    {
        var copy = new SafeSocketHandle(Duplicate(this), ownsHandle: true);
        try
        {
            // Any asynchronous call sets O_NONBLOCK on all duplicates. .NET would take that for the caller's choice, pass it on to accepted
            // sockets, and refuse them in a NetworkStream. After both assignments, .NET emulates blocking calls and leaves the flag set,
            // on which other processes rely.
            var socket = new Socket(copy);
            if (!socket.Blocking)
            {
                socket.Blocking = false;
                socket.Blocking = true;
            }

            return socket;
        }
        catch (SocketException e)
        {
            copy.Dispose();
            throw new HandoffException(HandoffError.System, $"could not use a descriptor as a socket: {e.Message}", e);
        }
    }

    /// <summary>Duplicates this descriptor as a <see cref="SafeFileHandle"/>.</summary>
    /// <exception cref="HandoffException">System: this process may not have more descriptors.</exception>
    public SafeFileHandle ToFile() => new(Duplicate(this), ownsHandle: true);

    protected override bool ReleaseHandle() => Native.Close(handle) == 0;

    /// <summary>
    /// Gives each duplicate a number that no earlier duplicate had. .NET does not remove a closed socket from epoll, and epoll keeps the
    /// registration while another duplicate is open. Registering a new duplicate with the same number would fail with EEXIST.
    /// </summary>
    private static int Duplicate(SafeHandle handle)
    {
        var own = (int)handle.DangerousGetHandle();
        lock (Sync)
        {
            var copy = Native.Control(handle, Native.DuplicateCloseOnExec, Math.Max(_next, own + 1));
            if (copy < 0)
            {
                // The numbers are exhausted. Start again at 0, where a stale registration for this same socket is unlikely.
                copy = Native.Control(handle, Native.DuplicateCloseOnExec, 0);
            }

            if (copy < 0)
            {
                throw Native.LastError("could not duplicate a descriptor");
            }

            _next = copy + 1;
            return copy;
        }
    }
}
