using PgCluster.Agent.Commands;

namespace PgCluster.Tests.Unit.Model;

public sealed class VisibleTextTests
{
    [Theory]
    [InlineData("role \u001b[2Jann\u0007", @"role \x1b[2Jann\x07")]
    [InlineData("\u009b31m", @"\x9b31m")]
    [InlineData("failed\rall well", @"failed\x0dall well")]
    [InlineData("two\r\nlines\tand a tab, für René", "two\r\nlines\tand a tab, für René")]
    public void Terminal_control_characters_are_escaped(string text, string expected)
    {
        Assert.Equal(expected, VisibleText.Of(text));
        Assert.Equal(expected, new PgClusterException(Reason.Internal, text).Message);
        using var terminal = new StringWriter();
        using var writer = new VisibleWriter(terminal);
        writer.WriteLine(text);
        writer.Write(text.AsSpan());
        Assert.Equal(expected + Environment.NewLine + expected, terminal.ToString());
    }
}
