using System.Globalization;
using System.Runtime.InteropServices;

namespace PgCluster.Adapters.Process;

/// <summary>A process, identified by its pid and start time. Signals never reach a later process that reuses the pid.</summary>
/// <param name="StartTicks">When it started, in clock ticks since boot (/proc/PID/stat, field 22).</param>
internal readonly record struct ProcessIdentity(int Pid, long StartTicks)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(20);

    /// <summary>Null when no process has that pid, or it is a zombie.</summary>
    public static ProcessIdentity? Find(int pid) =>
        ProcessStat.Read(pid) is { IsZombie: false } stat ? new ProcessIdentity(pid, stat.StartTicks) : null;

    /// <summary>False for a zombie.</summary>
    public bool IsRunning => ProcessStat.Read(Pid) is { IsZombie: false } stat && stat.StartTicks == StartTicks;

    /// <summary>Sends a signal. False when the process has exited, or its pid was reused.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.AccessDenied"/> when it belongs to another user.</exception>
    public bool Signal(UnixSignal signal)
    {
        // Open the descriptor before checking the start time, so that the pid cannot be reused in between.
        var descriptor = Posix.OpenPidfd(Pid);
        var openError = Marshal.GetLastPInvokeError();
        try
        {
            if (!IsRunning || (descriptor < 0 && openError == Posix.NoSuchProcess))
            {
                return false;
            }

            var result = descriptor >= 0 ? Posix.SignalPidfd(descriptor, (int)signal) : Posix.Kill(Pid, (int)signal);
            if (result == 0)
            {
                return true;
            }

            return Marshal.GetLastPInvokeError() == Posix.NoSuchProcess
                ? false
                : throw new PgClusterException(
                    Reason.AccessDenied,
                    string.Create(CultureInfo.InvariantCulture, $"could not signal process {Pid}: {Marshal.GetLastPInvokeErrorMessage()}"));
        }
        finally
        {
            if (descriptor >= 0)
            {
                _ = Posix.Close(descriptor);
            }
        }
    }

    /// <summary>Completes when the process exits, even if it is not reaped; within a millisecond with pidfd_open (Linux 5.3).</summary>
    public async Task WaitForExitAsync(TimeProvider time, CancellationToken cancellationToken)
    {
        var descriptor = Posix.OpenPidfd(Pid);
        if (descriptor >= 0)
        {
            // A dedicated thread, because the wait lasts as long as the process and must not block the thread pool.
            var self = this;
            await Task.Factory.StartNew(
                () => self.BlockUntilExit(descriptor, cancellationToken),
                CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default).WaitAsync(cancellationToken);
            cancellationToken.ThrowIfCancellationRequested();
            return;
        }

        while (IsRunning)
        {
            await Task.Delay(PollInterval, time, cancellationToken);
        }
    }

    private void BlockUntilExit(int descriptor, CancellationToken cancellationToken)
    {
        var poll = new Posix.PollDescriptor { Descriptor = descriptor, Events = Posix.PollIn };

        // A process is a zombie once its first thread has exited, but its other threads keep its files and ports open until poll wakes.
        var mayBeAlive = ProcessStat.Read(Pid)?.StartTicks == StartTicks;

        // The end of the process wakes poll at once; the five seconds only bound how long this thread outlives a cancellation.
        while (mayBeAlive && !cancellationToken.IsCancellationRequested && Posix.Poll(ref poll, 1, 5000) <= 0)
        {
            mayBeAlive = IsRunning;
        }

        _ = Posix.Close(descriptor);
    }
}
