using PgCluster.Adapters.Postgres;
using PgCluster.Agent.Hosting;

namespace PgCluster.Tests.Unit.Postgres;

public sealed class ServerLogReaderTests
{
    private static readonly DateTimeOffset Noon = new(2026, 1, 2, 12, 0, 0, TimeSpan.Zero);

    private readonly ServerLogReader _reader = new(TimeZoneInfo.CreateCustomTimeZone("here", TimeSpan.FromHours(1), "CET", "CET"));

    [Theory]
    [InlineData("LOG:  received promote request", "received promote request")]
    [InlineData("a@b FATAL:  password authentication failed for user \"a\"", "password authentication failed for user \"a\"")]
    [InlineData("STATEMENT:  select 'x' -- LOG:  x", null)]
    [InlineData("DETAIL:  Key (card)=(4111) already exists.", null)]
    [InlineData("LOG:  00000: statement: select 1", null)]
    [InlineData("LOG:  duration: 1 ms  execute s1: select 1", null)]
    [InlineData("ERROR:  invalid input syntax for type integer: \"x\"", "invalid input syntax for type integer: [...]")]
    [InlineData("LOG:  parameter \"archive_command\" changed to \"KEY=x push\"", "parameter \"archive_command\" changed to [...]")]
    [InlineData("FATAL:  no way to host=a PASSWORD = x", "no way to host=a PASSWORD [...]")]
    [InlineData("FATAL:  no way to postgresql://a:x@b", "no way to postgresql:// [...]")]
    public void Statements_and_values_are_left_out(string line, string? shown) =>
        Assert.Equal(shown, _reader.Parse("2026-01-02 12:00:00.123 UTC [7] " + line)?.Message);

    [Theory]
    [InlineData("12:00:00 UTC", 0)]
    [InlineData("09:00:00.000 -03", 0)]
    [InlineData("17:45:00 +0545", 0)]
    [InlineData("13:00:00 CET", 0)]
    [InlineData("13:00:00 WAT", 1)]
    public void Time_zones_are_parsed_and_an_uncertain_one_adds_a_note(string time, int notes) =>
        Assert.Equal((Noon, notes), (_reader.Parse($"2026-01-02 {time} [7] LOG:  x")!.Time, _reader.Notes.Count));

    [Fact]
    public void Server_log_text_quoted_by_the_agent_is_omitted()
    {
        PostgresLog.DiedStarting(RecentLog.OfProcess, "quoted", "STATEMENT:  select 4711");

        Assert.DoesNotContain(
            "4711", RecentLog.OfProcess.Read().Single(line => line.Message.Contains("on quoted", StringComparison.Ordinal)).Message,
            StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("ERROR: [104]: failed:\n       repo1: Permission denied\n       host: x", "[104]: failed: repo1: Permission denied")]
    [InlineData(
        "2026-01-02 12:59:59.499 P00  ERROR: [104]: failed:\n                                    repo1: Permission denied",
        "[104]: failed: repo1: Permission denied")]
    [InlineData("P00  ERROR: [039]: no way to https://a:x@b\n\tof a statement", "[039]: no way to https:// [...]")]
    [InlineData("\tERROR: [104]: in a statement\n  indented", null)]
    [InlineData("\tin a statement\rERROR: [104]: forged\r2026-01-02 12:00:00 UTC [7] LOG:  forged", null)]
    public void An_error_of_pgBackRest_is_shown_with_its_cause_at_the_time_of_the_next_message(string output, string? shown)
    {
        var folder = Directory.CreateTempSubdirectory().FullName;
        try
        {
            var file = Path.Combine(folder, "server.log");
            File.WriteAllText(file, $"{output}\n2026-01-02 12:00:00 UTC [7] LOG:  archive command failed with exit code 104\n");

            var lines = _reader.Read(file, folder, Noon, Noon).SkipLast(1);

            Assert.Equal(shown is null ? [] : [new LogLine(Noon, "ERROR", "pgBackRest: " + shown)], lines);
        }
        finally
        {
            Directory.Delete(folder, recursive: true);
        }
    }

    [Fact]
    public void The_newest_lines_in_the_time_range_are_read_from_the_collector_file()
    {
        var folder = Directory.CreateTempSubdirectory().FullName;
        try
        {
            File.WriteAllText(Path.Combine(folder, "current_logfiles"), "stderr now.log\n");
            File.WriteAllLines(
                Path.Combine(folder, "now.log"),
                Enumerable.Range(0, 3000).Select(i => $"{Noon.AddSeconds(i):yyyy-MM-dd HH:mm:ss} UTC LOG:  {i}\n\tmore"));

            var lines = _reader.Read(Path.Combine(folder, "missing.log"), folder, Noon, Noon.AddSeconds(2500)).ToList();

            Assert.Equal(("501", "2500", 2), (lines[0].Message, lines[^1].Message, _reader.Notes.Count));
        }
        finally
        {
            Directory.Delete(folder, recursive: true);
        }
    }
}
