namespace PgCluster.Adapters.Pacemaker;

/// <summary>The planned actions in the output of <c>crm_simulate</c>.</summary>
internal static class TransitionSummary
{
    private const string Heading = "Transition Summary:";

    /// <summary>A line for each action, without bullet and padding; none when nothing would be done.</summary>
    public static IReadOnlyList<string> Read(string output) =>
    [
        .. output.ReplaceLineEndings("\n").Split('\n')
            .SkipWhile(line => !line.TrimStart().StartsWith(Heading, StringComparison.Ordinal)).Skip(1)
            .TakeWhile(line => line.StartsWith(' '))
            .Select(line => string.Join(' ', line.TrimStart(' ', '*').Split(' ', StringSplitOptions.RemoveEmptyEntries))),
    ];

    /// <summary>Whether an action of <see cref="Read"/> starts the resource on the node, and nothing blocks it.</summary>
    /// <param name="action">Such as <c>Start pgsql:1 ( pg01 )</c> or <c>Recover pgsql:1 ( Unpromoted pg01 )</c>.</param>
    public static bool IsStart(string action, string resource, string node)
    {
        var words = action.Split([' ', '\t', '(', ')'], StringSplitOptions.RemoveEmptyEntries);
        if (words is not ["Start" or "Recover" or "Restart" or "Move", var instance, .. var details])
        {
            return false;
        }

        var isOfResource = instance.Split(':')[0] == resource;

        // A move names the node that it leaves before the arrow.
        var destination = details[(Array.LastIndexOf(details, "->") + 1)..];
        return isOfResource && destination.Contains(node) && !destination.Contains("blocked");
    }
}
