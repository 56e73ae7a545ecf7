using System.Globalization;
using PgCluster.Engine.Features.Backups;

namespace PgCluster.Tests.Unit.Backups;

public sealed class RestoreTargetTextTests
{
    [Theory]
    [InlineData("14:03", "2026-11-02 13:03:00", true)]
    [InlineData("16:03", "2026-11-01 15:03:00", true)]
    [InlineData(" '9:05:07,25' ", "2026-11-02 08:05:07.25", true)]
    [InlineData("\uFEFF\u201C2026-07-01\u00A014:03\u201D\r\n", "2026-07-01 12:03:00", true)]
    [InlineData("2026-07-01T14:03:22Z", "2026-07-01 14:03:22", false)]
    [InlineData("2026-07-01 14:03:22.123456+05:30", "2026-07-01 08:33:22.123456", false)]
    [InlineData("2026-07-01 14:03:22 -08", "2026-07-01 22:03:22", false)]
    [InlineData("2026-10-25 02:30 utc", "2026-10-25 02:30:00", false)]
    [InlineData("2026-03-01 14:03:22.123 CET", "2026-03-01 13:03:22.123", false)]
    [InlineData("2026-07-01 14:03:22 EDT", "2026-07-01 18:03:22", false)]
    [InlineData("2026-10-25 02:30 CEST", "2026-10-25 00:30:00", false)]
    [InlineData("2026-07-01 14:03 America/New_York", "2026-07-01 18:03:00", false)]
    [InlineData("2:03 PM", "2026-11-02 13:03:00", true)]
    [InlineData("10/28/2026 14:03:22", "2026-10-28 13:03:22", true)]
    [InlineData("01.03.2026 14:03:22", "2026-03-01 13:03:22", true)]
    [InlineData("Sunday, March 1, 2026 2:03:22\u202FPM", "2026-03-01 13:03:22", true)]
    public void A_time_is_read_as_typed_and_an_assumed_zone_is_shown(string text, string utc, bool isAssumed)
    {
        var (order, shown) = Read(text);

        Assert.Equal(DateTimeOffset.Parse(utc + "Z", CultureInfo.InvariantCulture), order.Time);
        Assert.Equal(isAssumed, shown.Contains("Europe/Berlin assumed", StringComparison.Ordinal));
    }

    [Fact]
    public void A_WAL_position_and_latest_are_not_parsed_as_times()
    {
        Assert.Equal(new RecoveryOrder("id", RecoveryPurposes.Restore) { Lsn = new Lsn(0x30000A0) }, Read("0/30000a0").Order);
        Assert.Equal(new RecoveryOrder("id", RecoveryPurposes.Restore), Read("Latest").Order);
    }

    [Theory]
    [InlineData(null, "specify either")]
    [InlineData("03/01/2026 14:03", "order of day and month")]
    [InlineData("15:03", "add the date")]
    [InlineData("2026-03-01 14:03 XYZ", "invalid target")]
    [InlineData("2026-03-01", "invalid target")]
    [InlineData("2026-02-30 14:03", "invalid target")]
    [InlineData("24:30", "invalid target")]
    [InlineData("2026-03-01 14:03 CST", "several time zones")]
    [InlineData("2026-10-25 02:30", "ambiguous")]
    [InlineData("2026-03-29 02:30", "does not exist")]
    [InlineData("2026-11-03 00:00", "in the future")]
    public void A_target_that_could_mean_another_time_is_refused(string? text, string cause) =>
        Assert.Contains(cause, Assert.Throws<PgClusterException>(() => Read(text)).Message, StringComparison.Ordinal);

    private static (RecoveryOrder Order, string Text) Read(string? text) => RestoreTargetText.Read(
        new() { To = text, Actor = "test" }, "id", new(2026, 11, 2, 14, 0, 0, TimeSpan.Zero),
        TimeZoneInfo.FindSystemTimeZoneById("Europe/Berlin"));
}
