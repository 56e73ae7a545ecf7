using System.IO.MemoryMappedFiles;
using System.Security.Cryptography;
using System.Text;
using PgCluster.Adapters.Process;

namespace PgCluster.Adapters.Guard;

/// <summary>
/// The memory-mapped page that an agent shares with its software watchdog. The file is allocated in full when it is created, so a full disk
/// cannot prevent the agent from writing a deadline.
/// </summary>
internal sealed class SoftwareWatchdogFile : IDisposable
{
    private const int Size = 4096;

    // The offsets of the fields. A software watchdog of an earlier version may read the same file, so they must not change.
    private const int DeadlineAt = 0;
    private const int PidAt = 8;
    private const int StartTicksAt = 16;
    private const int WatchdogAt = 24;
    private const int WatchdogMarginAt = 32;
    private const int WatchdogLimitAt = 40;
    private const int WatchdogDeviceAt = 64;
    private const int AbandonedDeadlineAt = 480;
    private const int AbandonedPidAt = 488;
    private const int AbandonedStartTicksAt = 496;
    private const int FreezeDeadlineAt = 512;
    private const int FreezerPidAt = 520;
    private const int IsFrozenAt = 528;
    private const int CurrentPidAt = 536;
    private const int PostmasterPidAt = 544;
    private const int PostmasterStartTicksAt = 552;
    private const int IsSearchRequestedAt = 560;
    private const int NoteLengthAt = 576;
    private const int NoteAt = 584;
    private const int LongestDevice = 255;

    private readonly MemoryMappedFile _file;
    private readonly MemoryMappedViewAccessor _view;

    private SoftwareWatchdogFile(MemoryMappedFile file, bool isRoots)
    {
        _file = file;
        _view = file.CreateViewAccessor(0, Size);
        IsRoots = isRoots;
    }

    /// <summary>
    /// True if root owns the file. Only then may <see cref="WatchdogDevice"/> be opened as root, because the file's owner can write any
    /// path into it.
    /// </summary>
    internal bool IsRoots { get; }

    /// <summary>The <see cref="BootClock"/> time, in nanoseconds, at which the server is killed; 0 when disarmed.</summary>
    internal long Deadline
    {
        get => _view.ReadInt64(DeadlineAt);
        set => _view.Write(DeadlineAt, value);
    }

    /// <summary>
    /// The last <see cref="Deadline"/> of a software watchdog that has died, for as long as its server keeps running; otherwise 0. Only
    /// agents act on it, because the next software watchdog would kill a server for which an agent can acquire the lease again.
    /// </summary>
    internal long AbandonedDeadline
    {
        get
        {
            var server = new ProcessIdentity(_view.ReadInt32(AbandonedPidAt), _view.ReadInt64(AbandonedStartTicksAt));
            return server.IsRunning ? _view.ReadInt64(AbandonedDeadlineAt) : 0;
        }
    }

    /// <summary>The <see cref="BootClock"/> time, in nanoseconds, from which the server is frozen; 0 for never.</summary>
    internal long FreezeDeadline
    {
        get => _view.ReadInt64(FreezeDeadlineAt);
        set => _view.Write(FreezeDeadlineAt, value);
    }

    /// <summary>
    /// True if a software watchdog of the current version is running. An older one outlives an upgrade of the agent, and must be replaced:
    /// version 0.1.0 cannot freeze the server, and version 0.2.0 does not find a server below a symbolic link. Only the current version
    /// writes its pid at CurrentPidAt.
    /// </summary>
    internal bool HasCurrentGuard => Guard is { IsRunning: true } guard && guard.Pid == _view.ReadInt32(CurrentPidAt);

    /// <summary>True while the server may be frozen. It is in the file so that the next software watchdog can let it continue.</summary>
    internal bool IsFrozen
    {
        get => _view.ReadBoolean(IsFrozenAt);
        set => _view.Write(IsFrozenAt, value);
    }

    /// <summary>The state of the watchdog device, as reported by the software watchdog.</summary>
    internal WatchdogState Watchdog
    {
        get => (WatchdogState)_view.ReadInt64(WatchdogAt);
        set => _view.Write(WatchdogAt, (long)value);
    }

    /// <summary>The time from <see cref="Deadline"/> until another node can acquire the leader lease.</summary>
    internal TimeSpan WatchdogMargin
    {
        get => TimeSpan.FromTicks(_view.ReadInt64(WatchdogMarginAt));
        set => _view.Write(WatchdogMarginAt, value.Ticks);
    }

    /// <summary>The longest acceptable timeout of the device.</summary>
    internal TimeSpan WatchdogLimit
    {
        get => TimeSpan.FromTicks(_view.ReadInt64(WatchdogLimitAt));
        set => _view.Write(WatchdogLimitAt, value.Ticks);
    }

    /// <summary>The path of the watchdog device; empty to use none.</summary>
    internal string WatchdogDevice
    {
        get
        {
            var bytes = new byte[_view.ReadByte(WatchdogDeviceAt)];
            _view.ReadArray(WatchdogDeviceAt + 1, bytes, 0, bytes.Length);
            return Encoding.UTF8.GetString(bytes);
        }

        set
        {
            var bytes = Encoding.UTF8.GetBytes(value);
            _view.Write(WatchdogDeviceAt, (byte)0);
            _view.WriteArray(
                WatchdogDeviceAt + 1, bytes, 0, bytes.Length <= LongestDevice ? bytes.Length : throw new PathTooLongException(value));
            _view.Write(WatchdogDeviceAt, (byte)bytes.Length);
        }
    }

    /// <summary>The agent's note to its next process. One that is too long, or whose writer died, reads as empty.</summary>
    internal string Note
    {
        get
        {
            var bytes = new byte[Math.Clamp(_view.ReadInt32(NoteLengthAt), 0, Size - NoteAt)];
            _view.ReadArray(NoteAt, bytes, 0, bytes.Length);
            return Encoding.UTF8.GetString(bytes);
        }

        set
        {
            var bytes = Encoding.UTF8.GetBytes(value) is { Length: <= Size - NoteAt } fitting ? fitting : [];
            _view.Write(NoteLengthAt, 0);
            _view.WriteArray(NoteAt, bytes, 0, bytes.Length);
            _view.Write(NoteLengthAt, bytes.Length);
        }
    }

    /// <summary>The software watchdog process that reads this file. It may have exited.</summary>
    internal ProcessIdentity Guard
    {
        get => new((int)_view.ReadInt64(PidAt), _view.ReadInt64(StartTicksAt));
        set
        {
            _view.Write(StartTicksAt, value.StartTicks);
            _view.Write(PidAt, (long)value.Pid);
        }
    }

    /// <summary>True while the agent waits for <see cref="Postmaster"/>. A disarmed software watchdog searches only on request.</summary>
    internal bool IsSearchRequested
    {
        get => _view.ReadBoolean(IsSearchRequestedAt);
        set => _view.Write(IsSearchRequestedAt, value);
    }

    /// <summary>The postmaster that the software watchdog found last. It may have exited.</summary>
    internal ProcessIdentity Postmaster
    {
        get => new(_view.ReadInt32(PostmasterPidAt), _view.ReadInt64(PostmasterStartTicksAt));
        set
        {
            _view.Write(PostmasterStartTicksAt, value.StartTicks);
            _view.Write(PostmasterPidAt, value.Pid);
        }
    }

    /// <summary>
    /// Returns the path of the file for a data directory: in the runtime directory if there is one, otherwise next to the data directory.
    /// </summary>
    internal static string PathOf(string dataDirectory, string runtimeDirectory = "")
    {
        var data = Path.TrimEndingDirectorySeparator(dataDirectory);
        return runtimeDirectory.Length == 0 ? data + ".guard"
            : Path.Combine(runtimeDirectory, $"{Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(data)), 0, 8)}.guard");
    }

    /// <summary>
    /// Opens the file next to the data directory if a running software watchdog reads it; otherwise returns null. Version 0.1.0 and agents
    /// without a runtime directory use only that file.
    /// </summary>
    internal static SoftwareWatchdogFile? OpenLegacyIfInUse(string dataDirectory)
    {
        using var root = DaemonRights.AsRoot();
        try
        {
            var file = File.Exists(PathOf(dataDirectory)) ? Open(PathOf(dataDirectory)) : null;
            if (file?.Guard.IsRunning == true)
            {
                return file;
            }

            file?.Dispose();
            return null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The file belongs to another user, so no agent of this user has written a deadline to it.
            return null;
        }
    }

    /// <summary>Opens the file, and creates it if it is missing.</summary>
    /// <exception cref="IOException">The file cannot be read or created.</exception>
    internal static SoftwareWatchdogFile Open(string path)
    {
        using var root = DaemonRights.AsRoot();

        // The directory may belong to another user, who could use a symbolic link to redirect root's writes.
        if (new FileInfo(path).LinkTarget is not null)
        {
            File.Delete(path);
        }

        // Two processes share the file, so .NET must not lock it.
        var options = new FileStreamOptions
        {
            Mode = File.Exists(path) ? FileMode.Open : FileMode.CreateNew,
            Access = FileAccess.ReadWrite,
            Share = FileShare.ReadWrite | FileShare.Delete
        };
        if (!OperatingSystem.IsWindows() && options.Mode == FileMode.CreateNew)
        {
            options.UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        }

        using var stream = new FileStream(path, options);
        if (OperatingSystem.IsLinux() && Path.GetFileName(new FileInfo(Posix.PathOf(stream)).LinkTarget) != Path.GetFileName(path))
        {
            throw new IOException($"'{path}' was replaced by a symbolic link while it was being opened");
        }

        if (stream.Length < Size)
        {
            stream.Write(new byte[Size]);
            stream.Flush(flushToDisk: true);
        }

        var mapped = MemoryMappedFile.CreateFromFile(
            stream, null, Size, MemoryMappedFileAccess.ReadWrite, HandleInheritability.None, leaveOpen: true);
        return new SoftwareWatchdogFile(mapped, isRoots: OperatingSystem.IsLinux() && OsAccount.OwnerOf(stream) == 0);
    }

    /// <summary>Records the software watchdog that reads this file from now on.</summary>
    internal void Register(ProcessIdentity guard)
    {
        // An agent of version 0.2.0 replaces a software watchdog whose pid is not at FreezerPidAt.
        _view.Write(FreezerPidAt, guard.Pid);
        _view.Write(CurrentPidAt, guard.Pid);
        Postmaster = default;
        Guard = guard;
    }

    /// <summary>Turns the deadline of a software watchdog that has died into the <see cref="AbandonedDeadline"/>.</summary>
    internal void AbandonDeadline()
    {
        if (Deadline > 0 && Postmaster is { IsRunning: true } server)
        {
            _view.Write(AbandonedDeadlineAt, Deadline);
            _view.Write(AbandonedStartTicksAt, server.StartTicks);
            _view.Write(AbandonedPidAt, server.Pid);
        }

        Deadline = 0;
    }

    /// <summary>Sets <see cref="Deadline"/>, which replaces an <see cref="AbandonedDeadline"/>.</summary>
    internal void Arm(long deadline)
    {
        Deadline = deadline;
        _view.Write(AbandonedDeadlineAt, 0L);
    }

    /// <summary>Removes <see cref="Deadline"/> and <see cref="AbandonedDeadline"/>.</summary>
    internal void Disarm() => Arm(0);

    public void Dispose()
    {
        _view.Dispose();
        _file.Dispose();
    }
}
