using PgCluster.Agent.Commands;

namespace PgCluster.Tests.Unit.Commands;

public sealed class TextTableTests
{
    [Fact]
    public void Columns_are_as_wide_as_their_longest_text() => Assert.Equal(
        ["Name  Role", "a     Primary", "long  Standby"],
        TextTable.Lines(["Name", "Role"], [["a", "Primary"], ["long", "Standby"]], 80));

    [Fact]
    public void A_detail_wraps_between_words_within_its_column() => Assert.Equal(
        ["Step  Detail", "stop  wait until every client", "      has gone", "run   at once"],
        TextTable.Lines(["Step", "Detail"], [["stop", "wait until every client has gone"], ["run", "at once"]], 30));

    [Fact]
    public void A_word_that_is_longer_than_the_line_is_broken() => Assert.Equal(
        ["#  Detail", "1  in", "   /a/path/of/more/than/", "   one/line and on"],
        TextTable.Lines(["#", "Detail"], [["1", "in /a/path/of/more/than/one/line and on"]], 24));

    [Fact]
    public void A_narrow_terminal_leaves_a_detail_readable() => Assert.Equal(
        ["Name              Detail", "a-very-long-name  twenty letters are", "                  left"],
        TextTable.Lines(["Name", "Detail"], [["a-very-long-name", "twenty letters are left"]], 10));

    [Fact]
    public void A_text_of_several_lines_stays_in_its_column() => Assert.Equal(
        ["What  Node", "one   a", "two"],
        TextTable.Lines(["What", "Node"], [["one\ntwo", "a"]], 80));
}
