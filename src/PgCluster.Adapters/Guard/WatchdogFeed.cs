using System.Globalization;

namespace PgCluster.Adapters.Guard;

/// <summary>
/// The guard's watchdog: fed while a deadline is set, and not so late that it could reset the machine after somebody else may lead:
/// <code>
/// renewal sent                       StopAfter    KillAfter      TimeToLive
///     |---- fed ---->|                   |-- stops ->|- killed -->| reset, if nobody was there to stop or kill
///                    |&lt;------------- the device's timeout ------->|
/// </code>
/// A server that is stopped or killed in time has no deadline any more, and the device is closed before its timeout is over.
/// </summary>
/// <param name="device">The device.</param>
/// <param name="log">Where it says that the device cannot be used.</param>
internal sealed class WatchdogFeed(IWatchdogDevice device, TextWriter log) : IDisposable
{
    // The shortest that leaves a busy machine the time to feed it.
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(2);

    private string? _looked;
    private TimeSpan _timeout;
    private bool _isOpen;

    /// <summary>One look: opens, feeds or closes the device, and says in the file whether it can be used.</summary>
    /// <param name="file">What the agent asks for.</param>
    /// <param name="now">By <see cref="Process.BootClock"/>, in nanoseconds.</param>
    public void Turn(GuardFile file, long now)
    {
        var path = file.WatchdogDevice;
        if (path.Length == 0)
        {
            Release();
            (_looked, file.Watchdog) = (null, WatchdogState.None);
            return;
        }

        try
        {
            if (_looked != path)
            {
                // Whether it can be used has to be known before this node leads, not when.
                Release();
                _looked = path;
                Use(file, path);
                Release();
            }

            if (file.Deadline == 0)
            {
                Release();
                return;
            }

            if (!_isOpen && file.Watchdog == WatchdogState.Usable)
            {
                Use(file, path);
            }

            if (_isOpen && now <= file.Deadline + Nanoseconds(file.WatchdogMargin) - Nanoseconds(_timeout))
            {
                device.Feed();
            }
        }
        catch (IOException e)
        {
            _isOpen = false;
            file.Watchdog = WatchdogState.Unusable;
            log.WriteLine($"pgcluster guard: the watchdog cannot be used: {e.Message}");
            log.Flush();
        }
    }

    public void Dispose() => Release();

    private static long Nanoseconds(TimeSpan time) => time.Ticks * 100;

    private void Use(GuardFile file, string path)
    {
        _timeout = device.Open(path, Timeout);
        _isOpen = true;
        if (_timeout > file.WatchdogLimit)
        {
            Release();
            throw new IOException(string.Create(
                CultureInfo.InvariantCulture,
                $"the shortest timeout of {path} is {_timeout.TotalSeconds} s, more than two thirds of leader.ttl"));
        }

        file.Watchdog = WatchdogState.Usable;
    }

    private void Release()
    {
        if (_isOpen)
        {
            _isOpen = false;
            device.Close();
        }
    }
}

/// <summary>What a guard says of its watchdog.</summary>
internal enum WatchdogState : long
{
    /// <summary>It has not looked yet, or is not to use one.</summary>
    None = 0,

    /// <summary>The device can be used.</summary>
    Usable,

    /// <summary>The device cannot be used.</summary>
    Unusable,
}

/// <summary>A watchdog: from <see cref="Open"/> on it resets the machine unless it is fed in time.</summary>
internal interface IWatchdogDevice
{
    /// <summary>Opens it with the timeout that is nearest to the one asked for, and returns that.</summary>
    /// <param name="path">The device.</param>
    /// <param name="timeout">Whole seconds.</param>
    /// <exception cref="IOException">It cannot be used, and why.</exception>
    TimeSpan Open(string path, TimeSpan timeout);

    /// <summary>Begins the timeout anew.</summary>
    void Feed();

    /// <summary>Stops it, so that it resets nothing.</summary>
    void Close();
}
