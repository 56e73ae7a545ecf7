using System.Globalization;

namespace PgCluster.Adapters.Process;

/// <summary>A signal that this process was started to ignore, as <c>nohup</c> has it.</summary>
internal static class IgnoredSignal
{
    private const string Prefix = "SigIgn:";
    private const nint Default = 0;

    /// <summary>
    /// Lets it be heard. .NET never calls a handler for a signal that was ignored when the first one was registered: this comes before
    /// that.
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
