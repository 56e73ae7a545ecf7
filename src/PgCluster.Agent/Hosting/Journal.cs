using Microsoft.Extensions.Logging;

namespace PgCluster.Agent.Hosting;

/// <summary>
/// systemd's journal as standard error. It removes a prefix such as &lt;3&gt; from each line and takes it for the priority.
/// </summary>
internal static class Journal
{
    /// <summary>Child processes inherit JOURNAL_STREAM even when their output is redirected, so its inode is compared.</summary>
    public static bool IsStandardError { get; } =
        OperatingSystem.IsLinux()
        && Environment.GetEnvironmentVariable("JOURNAL_STREAM") is { } stream
        && IsStream(stream, new FileInfo("/proc/self/fd/2").LinkTarget);

    /// <param name="variable">JOURNAL_STREAM: device:inode.</param>
    /// <param name="descriptor">The target of a descriptor's link in /proc.</param>
    public static bool IsStream(string variable, string? descriptor) =>
        variable.Split(':') is [_, var inode] && descriptor == $"socket:[{inode}]";

    public static string Prefix(LogLevel level) => level switch
    {
        LogLevel.Critical => "<2>",
        LogLevel.Error => "<3>",
        LogLevel.Warning => "<4>",
        LogLevel.Information => "<6>",
        _ => "<7>",
    };

    /// <summary>The text with the prefix on every line: each line becomes an entry of its own.</summary>
    public static string Lines(LogLevel level, string text) =>
        string.Concat(
            text.ReplaceLineEndings("\n").Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(line => $"{Prefix(level)}{line}\n"));
}
