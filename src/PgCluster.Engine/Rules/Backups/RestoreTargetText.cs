using System.Globalization;
using System.Text.RegularExpressions;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Rules;

/// <summary>Reads the target of a restore as an operator types it, or copies it from a server log.</summary>
internal static partial class RestoreTargetText
{
    // Quotes, also those of a word processor, and a byte order mark.
    private static readonly char[] Wrapping = [.. "'\"\u2018\u2019\u201C\u201D\uFEFF"];

    /// <summary>Returns the order with its target, and the target as it is shown before the confirmation.</summary>
    /// <param name="zone">The zone of a time that has none.</param>
    /// <exception cref="PgClusterException"><see cref="Reason.InvalidArgument"/>.</exception>
    public static (RecoveryOrder Order, string Text) Read(RestoreRequest request, string id, DateTimeOffset now, TimeZoneInfo zone)
    {
        var order = new RecoveryOrder(id, RecoveryPurposes.Restore) { Timeline = request.Timeline, Label = request.Label };
        var text = request.To?.Trim().Trim(Wrapping).Trim();
        return (text, request.RestorePoint) switch
        {
            (null, null) or (not null, not null) => throw Invalid("specify either a target or the name of a restore point"),
            (null, { } name) when name.Length == 0 || name.Any(char.IsControl) => throw Invalid("the name of the restore point is invalid"),
            (null, { } name) => (order with { RestorePoint = name }, $"restore point '{name}'"),
            _ when text!.Equals("latest", StringComparison.OrdinalIgnoreCase) => (order, "the end of the archived WAL"),
            _ when Lsn.TryParse(text, out var lsn) => (order with { Lsn = lsn }, $"WAL position {lsn}"),
            _ => OfTime(order, text, now, zone),
        };
    }

    private static (RecoveryOrder, string) OfTime(RecoveryOrder order, string text, DateTimeOffset now, TimeZoneInfo zone)
    {
        var parts = Pattern().Match(text).Groups;
        var (hasDate, hasZone) = (parts["date"].Success, parts["zone"].Success);
        var offset = parts["hours"].Success
            ? new TimeSpan(Number("hours"), Number("minutes"), 0) * (parts["sign"].Value == "-" ? -1 : 1)
            : TimeSpan.Zero;
        var date = default(DateOnly);
        if (!TimeOnly.TryParse(parts["time"].Value.Replace(',', '.'), CultureInfo.InvariantCulture, out var clock)
            || offset.Duration().TotalHours > 14
            || (hasDate && (!DateOnly.TryParseExact(parts["date"].Value, "yyyy-M-d", CultureInfo.InvariantCulture, default, out date)
                || date.Year is < 1970 or > 9000)))
        {
            throw Invalid($"invalid target '{text}'; expected a time such as 14:03, 2026-03-01 14:03:22 or 2026-03-01 14:03:22+01, "
                + "a WAL position such as 0/3000060, or latest");
        }

        // A time of day means its most recent occurrence.
        var today = (hasZone ? now.ToOffset(offset) : TimeZoneInfo.ConvertTime(now, zone)).DateTime;
        var local = hasDate
            ? date.ToDateTime(clock)
            : today.Date.AddDays(clock.ToTimeSpan() > today.TimeOfDay ? -1 : 0) + clock.ToTimeSpan();
        if (!hasZone && (zone.IsAmbiguousTime(local) || zone.IsInvalidTime(local)))
        {
            throw Invalid($"'{text}' is ambiguous or does not exist in the time zone {zone.Id}, because the clocks changed; "
                + "add the offset from UTC, such as +01");
        }

        var time = new DateTimeOffset(local, hasZone ? offset : zone.GetUtcOffset(local));
        var shown = time.ToString("yyyy-MM-dd HH:mm:ss.FFFFFF zzz", CultureInfo.InvariantCulture)
            + (hasZone ? "" : $" (time zone {zone.Id} assumed)");
        return time > now ? throw Invalid($"the target {shown} is in the future") : (order with { Time = time }, shown);

        int Number(string group) => parts[group].Success ? int.Parse(parts[group].Value, CultureInfo.InvariantCulture) : 0;
    }

    private static PgClusterException Invalid(string message) => new(Reason.InvalidArgument, message);

    [GeneratedRegex(
        @"\A((?<date>[0-9]{4}-[0-9]{1,2}-[0-9]{1,2})(T|\s+))?(?<time>[0-9]{1,2}:[0-9]{2}(:[0-9]{2}([.,][0-9]{1,7})?)?)"
            + @"\s*(?<zone>Z|UTC|GMT|(?<sign>[-+])(?<hours>[0-9]{1,2})(:?(?<minutes>[0-5][0-9]))?)?\z",
        RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex Pattern();
}
