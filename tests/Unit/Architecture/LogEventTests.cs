using System.Text.RegularExpressions;

namespace PgCluster.Tests.Unit.Architecture;

/// <summary>Operators filter and alert on the EventId of a log entry, so an id must have one meaning.</summary>
public sealed partial class LogEventTests
{
    [Fact]
    public void Every_log_event_has_an_id_of_its_own()
    {
        var events = SourceTree.Files("src", "*.cs")
            .SelectMany(file => Declaration().Matches(File.ReadAllText(SourceTree.PathOf(file)))
                .Select(match => (Id: match.Groups["id"].Value, File: file)))
            .ToArray();

        Assert.NotEmpty(events);
        Assert.DoesNotContain(events, e => e.Id.Length == 0);
        Assert.Empty(events.GroupBy(e => e.Id, e => e.File).Where(id => id.Count() > 1).Select(id => $"{id.Key}: {string.Join(", ", id)}"));
    }

    [GeneratedRegex(@"\[LoggerMessage\(\s*(?:EventId\s*=\s*)?(?<id>\d*)")]
    private static partial Regex Declaration();
}
