using System.Globalization;

namespace PgCluster.Adapters.Process;

/// <summary>Reads the children and the activity of a process from /proc. The results are empty after its exit.</summary>
internal static class ProcessTree
{
    // USER_HZ, which is 100 on every architecture that .NET supports.
    private const long TicksPerSecond = 100;

    private static readonly bool KernelListsChildren = File.Exists("/proc/thread-self/children");

    /// <summary>The running children of a process that has one thread.</summary>
    internal static IReadOnlyList<ProcessIdentity> ChildrenOf(int pid)
    {
        var children = KernelListsChildren
            ? Read(pid, string.Create(CultureInfo.InvariantCulture, $"task/{pid}/children"))
                .Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(child => int.Parse(child, CultureInfo.InvariantCulture))
            : ProcessStat.AllPids().Where(child => ProcessStat.Read(child)?.ParentPid == pid);
        return [.. children.Select(ProcessIdentity.Find).OfType<ProcessIdentity>()];
    }

    /// <summary>A process and all its descendants, parents first.</summary>
    internal static IReadOnlyList<ProcessIdentity> From(ProcessIdentity root) => [root, .. ChildrenOf(root.Pid).SelectMany(From)];

    /// <summary>The children whose command line, as ps shows it, has this word.</summary>
    internal static IReadOnlyList<ProcessIdentity> ChildrenTitled(int pid, string word) =>
        [.. ChildrenOf(pid).Where(child => HasTitle(child.Pid, word))];

    internal static bool HasTitle(int pid, string word) => TitleOf(pid).Contains(word, StringComparer.Ordinal);

    /// <summary>The words of its command line, as ps shows it.</summary>
    internal static string[] TitleOf(int pid) => Read(pid, "cmdline").Split(' ', '\0');

    internal static TimeSpan AgeOf(ProcessIdentity process) =>
        TimeSpan.FromSeconds((BootClock.NowNanoseconds / 1e9) - ((double)process.StartTicks / TicksPerSecond));

    /// <summary>Its I/O counters as text, which changes with every read or write call.</summary>
    internal static string IoOf(int pid) => Read(pid, "io");

    private static string Read(int pid, string file)
    {
        try
        {
            return File.ReadAllText(string.Create(CultureInfo.InvariantCulture, $"/proc/{pid}/{file}"));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return "";
        }
    }
}
