using System.Globalization;

namespace PgCluster.Adapters.Process;

/// <summary>A signal that this process inherited as ignored, as under <c>nohup</c>.</summary>
internal static class IgnoredSignal
{
    private const string Prefix = "SigIgn:";
    private const nint Default = 0;

    /// <summary>
    /// Stops ignoring a signal. Call it before registering any handler, because .NET never handles a signal that was ignored at that time.
    /// </summary>
    public static void Hear(UnixSignal signal)
    {
        var ignored = ulong.Parse(
            File.ReadLines("/proc/self/status").First(line => line.StartsWith(Prefix, StringComparison.Ordinal)).AsSpan(Prefix.Length)
                .Trim(),
            NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture);
        if ((ignored & (1UL << ((int)signal - 1))) != 0)
        {
            _ = Posix.SetSignalHandler((int)signal, Default);
        }
    }
}
