using PgCluster.Adapters.Postgres;

namespace PgCluster.Tests.Unit.Settings;

public sealed class SettingValueTests
{
    [Theory]
    [InlineData("200", "integer", null, 200L)]
    [InlineData("0600", "integer", null, 384L)]
    [InlineData("8MB", "integer", "kB", 8L << 20)]
    [InlineData("1.5 GB", "integer", "8kB", 3L << 29)]
    [InlineData("16", "integer", "8kB", 128L << 10)]
    [InlineData("-1", "integer", "MB", -1L)]
    [InlineData("1e-05", "real", null, 0.00001)]
    [InlineData("off", "bool", null, false)]
    [InlineData("True", "bool", null, true)]
    [InlineData("on", "enum", null, "on")]
    [InlineData("many", "integer", null, "many")]
    public void A_value_has_the_type_of_its_setting(string text, string type, string? unit, object expected) =>
        Assert.Equal(expected, SettingValue.Parse(text, type, unit));

    [Theory]
    [InlineData("5min", "s", 300_000)]
    [InlineData("2", "min", 120_000)]
    [InlineData("500us", "ms", 0.5)]
    [InlineData("-1", "s", -1)]
    public void A_duration_is_a_TimeSpan(string text, string unit, double milliseconds) =>
        Assert.Equal(TimeSpan.FromMilliseconds(milliseconds), SettingValue.Parse(text, "integer", unit));

    [Theory]
    [InlineData("could not access file \"gone\": No such file or directory", "shared_preload_libraries")]
    [InlineData("invalid value for parameter \"work_mem\": \"x\"", "work_mem")]
    [InlineData("invalid value for parameter \"maintenance_work_mem\": \"x\"", null)]
    [InlineData("invalid value for parameter \"primary_conninfo\"", null)]
    public void An_error_at_startup_is_attributed_to_a_setting(string error, string? expected) => Assert.Equal(
        expected, FaultySetting.Find(error, "primary_conninfo = ''\r\nWork_Mem x\nshared_preload_libraries = 'a, \"gone\"' # b"));
}
