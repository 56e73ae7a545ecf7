using System.Text;
using FsCheck;
using FsCheck.Fluent;
using PgCluster.Adapters.Toml;
using PgCluster.Engine.Configuration;
using PgCluster.Tests.Unit.Support;

namespace PgCluster.Tests.Unit.Toml;

public sealed class TomlReaderTests
{
    [Theory]
    [InlineData("0", 0L)]
    [InlineData("+0", 0L)]
    [InlineData("-17", -17L)]
    [InlineData("1_000_000", 1_000_000L)]
    [InlineData("0xDEAD_beef", 0xDEADBEEFL)]
    [InlineData("0x00ff", 255L)]
    [InlineData("0o755", 493L)]
    [InlineData("0b1101", 13L)]
    [InlineData("9223372036854775807", long.MaxValue)]
    [InlineData("-9223372036854775808", long.MinValue)]
    [InlineData("0x7fffffffffffffff", long.MaxValue)]
    public void Integers_are_parsed(string toml, long expected) => Assert.Equal(expected, Value<ConfigValue.Integer>(toml).Value);

    [Theory]
    [InlineData("1.5", 1.5)]
    [InlineData("-0.01", -0.01)]
    [InlineData("5e+22", 5e22)]
    [InlineData("1e06", 1e6)]
    [InlineData("-2E-2", -0.02)]
    [InlineData("6.626e-34", 6.626e-34)]
    [InlineData("9_224.617_9", 9224.6179)]
    [InlineData("inf", double.PositiveInfinity)]
    [InlineData("-inf", double.NegativeInfinity)]
    [InlineData("+nan", double.NaN)]
    public void Floats_are_parsed(string toml, double expected) => Assert.Equal(expected, Value<ConfigValue.Number>(toml).Value);

    [Fact]
    public void Booleans_are_parsed()
    {
        Assert.True(Value<ConfigValue.Boolean>("true").Value);
        Assert.False(Value<ConfigValue.Boolean>("false").Value);
    }

    [Fact]
    public void Dates_and_times_are_parsed()
    {
        Assert.Equal(
            new DateTimeOffset(1979, 5, 27, 7, 32, 0, TimeSpan.Zero), Value<ConfigValue.OffsetDateTime>("1979-05-27T07:32:00Z").Value);
        Assert.Equal(TimeSpan.FromHours(-7), Value<ConfigValue.OffsetDateTime>("1979-05-27 00:32:00.5-07:00").Value.Offset);
        Assert.Equal(new DateTime(1979, 5, 27, 7, 32, 0), Value<ConfigValue.LocalDateTime>("1979-05-27t07:32:00").Value);
        Assert.Equal(new DateOnly(2024, 2, 29), Value<ConfigValue.LocalDate>("2024-02-29").Value);
        Assert.Equal(new TimeOnly(7, 32, 0, 999), Value<ConfigValue.LocalTime>("07:32:00.999").Value);
    }

    [Theory]
    [InlineData("\"\"", "")]
    [InlineData("\"a\\tb\\n\\\"c\\\\ \\b\\f\\r\"", "a\tb\n\"c\\ \b\f\r")]
    [InlineData("\"\\u00e9 \\U0001F418\"", "é 🐘")]
    [InlineData("'C:\\temp'", "C:\\temp")]
    [InlineData("\"\"\"\nfirst\nsecond\"\"\"", "first\nsecond")]
    [InlineData("\"\"\"\r\nfirst\r\nsecond\"\"\"", "first\nsecond")]
    [InlineData("\"\"\"one \\  \n\n   two\"\"\"", "one two")]
    [InlineData("\"\"\"he said \"\"yes\"\"\"\"\"", "he said \"\"yes\"\"")]
    [InlineData("'''\nno \\escape ''here'' '''", "no \\escape ''here'' ")]
    [InlineData("'''''two quotes'''''", "''two quotes''")]
    public void Strings_are_parsed(string toml, string expected) => Assert.Equal(expected, Value<ConfigValue.Text>(toml).Value);

    [Fact]
    public void Arrays_hold_mixed_values_over_several_lines_with_comments_and_a_trailing_comma()
    {
        var list = Value<ConfigValue.List>("[ # one\n 1,\n \"two\", # two\n [3.0],\n]");

        Assert.Collection(
            list.Items,
            item => Assert.Equal(1, Assert.IsType<ConfigValue.Integer>(item).Value),
            item => Assert.Equal("two", Assert.IsType<ConfigValue.Text>(item).Value),
            item => Assert.Single(Assert.IsType<ConfigValue.List>(item).Items));
    }

    [Fact]
    public void Keys_are_bare_quoted_dotted_or_empty()
    {
        var root = Parse("bare-key_1 = 1\n\"quoted key\" = 2\n'' = 3\na . \"b.c\" .d = 4\n1234 = 5\n3.14 = 6");

        Assert.Equal(["bare-key_1", "quoted key", "", "a", "1234", "3"], root.Entries.Select(entry => entry.Key));
        Assert.Equal(4, Assert.IsType<ConfigValue.Integer>(Find(root, "a", "b.c", "d")).Value);
        Assert.Equal(6, Assert.IsType<ConfigValue.Integer>(Find(root, "3", "14")).Value);
    }

    [Fact]
    public void Tables_may_come_in_any_order_and_inline()
    {
        var root = Parse("[a.b.c]\nx = 1\n[a]\ny = 2\n[d]\ne.f = 3\ne.g = { h = 4, i.j = 5 }\n[d.e.k]\nl = 6");

        Assert.Equal(1L, Integer(root, "a", "b", "c", "x"));
        Assert.Equal(2L, Integer(root, "a", "y"));
        Assert.Equal(3L, Integer(root, "d", "e", "f"));
        Assert.Equal(5L, Integer(root, "d", "e", "g", "i", "j"));
        Assert.Equal(6L, Integer(root, "d", "e", "k", "l"));
    }

    [Fact]
    public void Arrays_of_tables_nest_below_their_last_element()
    {
        var root = Parse(
            "[[fruit]]\nname = 'apple'\n[fruit.physical]\nround = true\n[[fruit.variety]]\n[[fruit.variety]]\n[[fruit]]\nname = 'plum'");

        var fruit = Assert.IsType<ConfigValue.List>(Find(root, "fruit")).Items.Cast<ConfigValue.Table>().ToList();
        Assert.Equal(2, fruit.Count);
        Assert.Equal(2, Assert.IsType<ConfigValue.List>(Find(fruit[0], "variety")).Items.Count);
        Assert.Single(fruit[1].Entries);
    }

    [Fact]
    public void The_additions_of_TOML_1_1_are_parsed()
    {
        Assert.Equal(new TimeOnly(7, 32), Value<ConfigValue.LocalTime>("07:32").Value);
        Assert.Equal("\u001BA", Value<ConfigValue.Text>("\"\\e\\x41\"").Value);
        Assert.Equal(2L, Integer(Parse("a = { # one\n  b = 1,\n  c = 2,\n}"), "a", "c"));
    }

    [Theory]
    [InlineData("[t]\nname = 'é'\n")]
    [InlineData("[t]\nname = 'é'")]
    [InlineData("\n\n[t]  \n  \n\tname\t=  'é'\t\n\n\n")]
    [InlineData("[t]\r\nname = 'é'\r\n")]
    [InlineData("[t]\r\nname = 'é'\n")]
    [InlineData("# old Macs\r[t]\rname = 'é'\r")]
    public void Common_encodings_and_line_endings_are_accepted(string toml)
    {
        Encoding[] encodings =
        [
            new UTF8Encoding(false), new UTF8Encoding(true), new UnicodeEncoding(false, true), new UnicodeEncoding(false, false),
            new UnicodeEncoding(true, true), new UnicodeEncoding(true, false)
        ];
        foreach (var encoding in encodings)
        {
            var root = TomlReader.ParseUtf8([.. encoding.GetPreamble(), .. encoding.GetBytes(toml)], "f");
            Assert.Equal("é", Assert.IsType<ConfigValue.Text>(Find(root, "t", "name")).Value);
        }

        Assert.Empty(Parse("").Entries);
    }

    [Theory]
    [InlineData("a = “b”", 1, 5, "the typographic quote “ instead of \" or '")]
    [InlineData("a = ['b’]", 1, 6, "unterminated string")]
    [InlineData("a =\u00a0'b'", 1, 4, "a no-break space (U+00A0)")]
    [InlineData("a = 'b'\u00a0", 1, 8, "a no-break space (U+00A0); expected the end of the line")]
    [InlineData("a = 1\n\u200bb = 2", 2, 1, "the character U+200B; expected a key")]
    [InlineData("a = 1 # Caf\ufffd", 1, 12, "invalid character U+FFFD; expected printable text, or \\uFFFD in a string")]
    [InlineData("```toml\na = 1\n```\n", 1, 1, "a backtick (`)")]
    [InlineData("a = 'C:\\x'\nb = \"C:\\data\"", 2, 8, "or single quotes")]
    [InlineData("[a\nb = 1", 1, 3, "found the end of the line; expected ]")]
    [InlineData("a = escape", 1, 5, "expected a quoted string")]
    [InlineData("a = key-1", 1, 5, "expected a quoted string")]
    [InlineData("a = /etc/b.pem", 1, 5, "expected a quoted string")]
    [InlineData("a = [\n  pg01,\n]", 2, 3, "expected a quoted string")]
    [InlineData("a = \"C:\\", 1, 5, "unterminated string")]
    [InlineData("a = \"\\u12", 1, 6, "invalid escape sequence")]
    [InlineData("a: 1", 1, 2, "found ':'; expected =")]
    public void A_mistake_of_typing_or_copying_is_named(string toml, int line, int column, string message) =>
        AssertRefused(toml, line, column, message);

    [Fact]
    public void A_compressed_file_is_reported_as_compressed()
    {
        var error = Assert.Throws<PgClusterException>(() => TomlReader.ParseUtf8([0x1F, 0x8B, 8, 0], "x.toml"));

        Assert.Equal("x.toml:1:1: the file is compressed; expected plain text", error.Message);
        Assert.Throws<PgClusterException>(() => TomlReader.ParseUtf8([.. "PK"u8, 3, 4], "x.toml"));
    }

    [Fact]
    public void An_error_does_not_echo_values()
    {
        foreach (var toml in (string[])
        [
            "password = hunter2", "password = 'hunter2' x", "[t]\npassword = 'hunter2'\n[t]", "password = 'hunter2'\npassword = ''",
            "password = \"hunter2\\q\""
        ])
        {
            Assert.DoesNotContain("hunter2", Assert.Throws<PgClusterException>(() => Parse(toml)).Message, StringComparison.Ordinal);
        }
    }

    [Fact]
    public void Every_value_and_key_has_its_source_position()
    {
        var root = Parse(
            "top = 1\n\n  [ table . sub ]\n  key  =  'v'\n[[list]]\n  a.b = [ 1, { c = 2 } ]\nmulti = \"\"\"\nx\n\"\"\"\nafter = 7");

        Assert.Equal(new SourcePosition(1, 1), root.Position);
        Assert.Equal(new SourcePosition(1, 7), Find(root, "top").Position);
        Assert.Equal(new SourcePosition(3, 5), root.Entries[1].KeyPosition);
        Assert.Equal(new SourcePosition(3, 5), Find(root, "table").Position);
        Assert.Equal(new SourcePosition(3, 3), Find(root, "table", "sub").Position);
        Assert.Equal(new SourcePosition(4, 11), Find(root, "table", "sub", "key").Position);
        var element = Assert.IsType<ConfigValue.Table>(Assert.IsType<ConfigValue.List>(Find(root, "list")).Items[0]);
        Assert.Equal(new SourcePosition(5, 1), element.Position);
        var items = Assert.IsType<ConfigValue.List>(Find(element, "a", "b"));
        Assert.Equal(new SourcePosition(6, 9), items.Position);
        Assert.Equal(new SourcePosition(6, 20), Find((ConfigValue.Table)items.Items[1], "c").Position);
        Assert.Equal(new SourcePosition(10, 9), Find(element, "after").Position);
    }

    [Fact]
    public void A_column_counts_characters_not_code_units()
    {
        Assert.Equal(new SourcePosition(1, 10), Assert.IsType<ConfigValue.List>(Find(Parse("a = ['🐘',1]"), "a")).Items[1].Position);
        Assert.Equal(new SourcePosition(1, 10), Assert.IsType<ConfigValue.List>(Find(Parse("a = [\"🐘\",1]"), "a")).Items[1].Position);
    }

    [Theory]
    [InlineData("a = ", 1, 5, "found the end of the file; expected a string in quotes")]
    [InlineData("a = \nb = 1", 1, 5, "found the end of the line; expected a string in quotes")]
    [InlineData("a 1", 1, 3, "found '1'; expected =")]
    [InlineData("= 1", 1, 1, "found '='; expected a key: letters")]
    [InlineData("a.  = 1", 1, 5, "found '='; expected a key: letters")]
    [InlineData("\"\"\"a\"\"\" = 1", 1, 3, "expected =")]
    [InlineData("x = 1\na = 1 b = 2", 2, 7, "found 'b'; expected the end of the line")]
    [InlineData("[a] b = 1", 1, 5, "found 'b'; expected the end of the line")]
    [InlineData("a = on", 1, 5, "the unquoted value")]
    [InlineData("a = pg01:5432", 1, 5, "the unquoted value")]
    [InlineData("a = 10.0.0.1:5432", 1, 5, "expected a quoted string")]
    [InlineData("a = 10.0.0.1", 1, 5, "expected a quoted string")]
    [InlineData("a = 007", 1, 5, "a number without leading zeros")]
    [InlineData("a = 1__0", 1, 5, "not a number")]
    [InlineData("a = 1.", 1, 5, "not a number")]
    [InlineData("a = 0XFF", 1, 5, "not a number")]
    [InlineData("a = -0xFF", 1, 5, "not a number")]
    [InlineData("a = 9223372036854775808", 1, 5, "does not fit in 64 bits")]
    [InlineData("a = 0x8000000000000000", 1, 5, "does not fit in 64 bits")]
    [InlineData("a = 1e400", 1, 5, "does not fit in 64 bits")]
    [InlineData("a = 2023-02-29", 1, 5, "not a number, date, time")]
    [InlineData("a = 0000-01-01", 1, 5, "not a number, date, time")]
    [InlineData("a = 0001-01-01T00:00:00+23:00", 1, 5, "not a number, date, time")]
    [InlineData("a = 24:00:00", 1, 5, "not a number, date, time")]
    [InlineData("a = 2023-1-1", 1, 5, "2026-01-31 or 23:59:00")]
    [InlineData("a = 07:32:00Z", 1, 5, "2026-01-31 or 23:59:00")]
    [InlineData("a = \"open\nb = 1", 1, 5, "unterminated string")]
    [InlineData("a = '''open\n", 1, 5, "unterminated string")]
    [InlineData("a = \"x\\q\"", 1, 7, "invalid escape sequence")]
    [InlineData("a = \"\\u12\"", 1, 6, "invalid escape sequence")]
    [InlineData("a = \"\\uD800\"", 1, 6, "invalid escape sequence")]
    [InlineData("a = \"\\UFFFFFFFF\"", 1, 6, "invalid escape sequence")]
    [InlineData("a = \"\u0001\"", 1, 6, "invalid character U+0001")]
    [InlineData("a = 1 # \u007f", 1, 9, "invalid character U+007F")]
    [InlineData("a = 1 # b\rc = 2\n", 1, 10, "invalid character U+000D")]
    [InlineData("a = [1, 2", 1, 10, "found the end of the file; expected a comma or ]")]
    [InlineData("x = 1\na = [", 2, 6, "found the end of the file")]
    [InlineData("x = 1\na = [1,", 2, 8, "found the end of the file")]
    [InlineData("x = 1\na = {b=[", 2, 9, "found the end of the file")]
    [InlineData("a = [\n1\n2]", 3, 1, "found '2'; expected a comma or ]")]
    [InlineData("a = [,1]", 1, 6, "found ','; expected a string in quotes")]
    [InlineData("a = { b = 1 c = 2 }", 1, 13, "found 'c'; expected a key, a comma or }")]
    [InlineData("[a", 1, 3, "found the end of the file; expected ]")]
    [InlineData("[]", 1, 2, "found ']'; expected a key")]
    [InlineData("[[a]\n", 1, 4, "found ']'; expected ]]")]
    [InlineData("\u00a0a = 1", 1, 1, "found a no-break space (U+00A0); expected a key")]
    [InlineData("a = \"\"\"\"\"\"\"\"\"", 1, 13, "expected the end of the line")]
    public void Malformed_text_is_refused_with_its_position(string toml, int line, int column, string message) =>
        AssertRefused(toml, line, column, message);

    [Theory]
    [InlineData("a = 1\na = 2", 2, 1, "\"a\" is defined twice, first in line 1")]
    [InlineData("a = 1\n\"a\" = 2", 2, 1, "is defined twice")]
    [InlineData("[a]\n[b]\n[a]", 3, 2, "\"a\" is defined twice, first in line 1")]
    [InlineData("a = 1\n[a]", 2, 2, "is defined twice")]
    [InlineData("a = 1\n[a.b]", 2, 2, "is defined twice")]
    [InlineData("a = { b = 1 }\n[a.c]", 2, 2, "is defined twice")]
    [InlineData("a = { b = 1 }\na.c = 2", 2, 1, "is defined twice")]
    [InlineData("a = { b = 1, b.c = 2 }", 1, 14, "is defined twice")]
    [InlineData("a.b = 1\n[a]", 2, 2, "is defined twice")]
    [InlineData("[a.b]\n[a]\nb.c = 1", 3, 1, "is defined twice")]
    [InlineData("[[a]]\n[a]", 2, 2, "or [[ ]] around every header of an array of tables")]
    [InlineData("[a]\n[[a]]", 2, 3, "is defined twice")]
    [InlineData("a = [{ b = 1 }]\n[[a]]", 2, 3, "is defined twice")]
    [InlineData("[[a.b]]\n[a]\nb.c = 1", 3, 1, "is defined twice")]
    [InlineData("[t]\nx = 1\ny = 2\n[t.x]\nz = 1", 4, 4, "\"x\" is defined twice, first in line 2")]
    public void A_duplicate_definition_is_refused(string toml, int line, int column, string message) =>
        AssertRefused(toml, line, column, message);

    [Fact]
    public void Invalid_UTF8_is_refused_with_its_position()
    {
        var error = Assert.Throws<PgClusterException>(() => TomlReader.ParseUtf8([.. "\uFEFFé = 1\nb = '"u8, 0xFF, .. "'"u8], "x.toml"));

        Assert.Equal(Reason.InvalidConfiguration, error.Reason);
        Assert.StartsWith("x.toml:2:6: invalid UTF-8 byte 0xFF", error.Message, StringComparison.Ordinal);
        Assert.Throws<PgClusterException>(() => TomlReader.ParseUtf8([.. "a = 'é"u8[..^1]], "x.toml"));
    }

    [Fact]
    public void An_unpaired_surrogate_is_refused_with_its_position() =>
        AssertRefused("# é\na = '🐘\ud83d'", 2, 7, "half of a surrogate pair");

    [Fact]
    public void Nesting_has_a_limit_so_that_a_hostile_file_cannot_exhaust_the_stack()
    {
        // The document itself is one level.
        const int Allowed = TomlReader.MaximumDepth - 1;
        Parse($"a = {new string('[', Allowed)}{new string(']', Allowed)}");
        AssertRefused($"a = {new string('[', 100_000)}", 1, 1, "nested too deeply");
        AssertRefused("x = " + string.Concat(Enumerable.Repeat("{a=", 100_000)), 1, 1, "nested too deeply");
        AssertRefused(string.Concat(Enumerable.Repeat("a.", 100_000)) + "a = 1", 1, 1 + (2 * TomlReader.MaximumDepth), "nested too deeply");
        AssertRefused($"[{string.Concat(Enumerable.Repeat("a.", 100_000))}a]", 1, 2 + (2 * TomlReader.MaximumDepth), "nested too deeply");
    }

    [Fact]
    public void Any_quoted_string_round_trips() =>
        Prop.ForAll<string>(text => text is null
                || text.EnumerateRunes().Any(rune => rune == Rune.ReplacementChar)
                || Value<ConfigValue.Text>(TomlText.Quote(text)).Value == text)
            .Verify();

    [Fact]
    public void Arbitrary_text_fails_only_with_a_configuration_error() =>
        Prop.ForAll(
                Gen.Elements(
                    "a", "b", ".", "=", " ", "\n", "\r\n", "\"", "'", "[", "]", "{", "}", ",", "#", "1", "0x", "-", "1979-05-27", "T",
                    "07:32:00", "\\", "\\u00e9", "true", "escape", "key", "🐘", "\ud83d")
                    .ArrayOf(12).Select(string.Concat).ToArbitrary(),
                text =>
                {
                    try
                    {
                        Parse(text);
                        return true;
                    }
                    catch (PgClusterException error)
                    {
                        return error.Reason == Reason.InvalidConfiguration
                            && error.Message.StartsWith("test.toml:", StringComparison.Ordinal);
                    }
                })
            .Verify(cases: 5_000);

    static void AssertRefused(string toml, int line, int column, string message)
    {
        var error = Assert.Throws<PgClusterException>(() => Parse(toml));
        Assert.Equal(Reason.InvalidConfiguration, error.Reason);
        Assert.Equal("test.toml", error.Target);
        Assert.StartsWith($"test.toml:{line}:{column}: ", error.Message, StringComparison.Ordinal);
        Assert.Contains(message, error.Message, StringComparison.Ordinal);
        Assert.Contains("; expected ", error.Message, StringComparison.Ordinal);
    }

    static ConfigValue.Table Parse(string toml) => TomlReader.Parse(toml, "test.toml");

    static T Value<T>(string toml)
        where T : ConfigValue => Assert.IsType<T>(Find(Parse($"v = {toml}"), "v"));

    static long Integer(ConfigValue.Table table, params string[] path) => Assert.IsType<ConfigValue.Integer>(Find(table, path)).Value;

    static ConfigValue Find(ConfigValue.Table table, params string[] path)
    {
        ConfigValue value = table;
        foreach (var key in path)
        {
            value = Assert.Single(Assert.IsType<ConfigValue.Table>(value).Entries, entry => entry.Key == key).Value;
        }

        return value;
    }
}
