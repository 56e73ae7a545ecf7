using PgCluster.Hosts;

namespace PgCluster.Tests.Unit.Hosts;

public sealed class ConfigDocumentTests
{
    [Theory]
    [InlineData("\n", "\r\n")]
    [InlineData("\"", "'")]
    [InlineData(" = ", "\t=")]
    [InlineData("\n", " # a [note]\n  ")]
    [InlineData("2379\",", "2379\", # it's [old]\n")]
    [InlineData("[[nodes]]", "# the next node\n[[ nodes ]]")]
    public void An_edit_does_not_depend_on_how_the_file_was_typed(string clean, string typed)
    {
        var document = Documents.Of(4);
        var edited = Edit(document with { Text = document.Text.Replace(clean, typed, StringComparison.Ordinal) }).Config;

        Assert.Equal(Edit(document).Config, edited);
        Assert.Equal(["10.0.0.9", "10.0.0.3", "10.0.0.4"], edited.Poolers.Select(pooler => pooler.Keeper.Host));
        Assert.Equal(["pg1", "pg3", "pg4"], EtcdPlacement.Current(edited).Keys.Order());

        static ConfigDocument Edit(ConfigDocument file) =>
            file.WithEtcd(EtcdPlacement.After(file.Config, ["pg2"], [])).Without("pg2").Readdress("pg1", "10.0.0.1", "10.0.0.9");
    }

    [Fact]
    public void The_comment_of_the_next_table_survives_a_removal() => Assert.Contains(
        "# nightly\n[backup]", Documents.Of(4).Append("\n# nightly\n[backup]\n").Without("pg4").Text, StringComparison.Ordinal);

    [Theory]
    [InlineData("failsafe = true", "failsafe = false", "leader.failsafe", false)]
    [InlineData("\"/data\"", "\"/srv\"", "[[nodes]]", true)]
    [InlineData("/24", "/8", "postgres.allow_from", true)]
    public void A_change_is_named_and_refused_if_a_reload_cannot_apply_it(string before, string after, string name, bool isRefused)
    {
        var document = Documents.Of(3);
        var changed = (document with { Text = document.Text.Replace(before, after, StringComparison.Ordinal) }).Config;

        Assert.Equal([name], ConfigChanges.Between(document.Config, changed));
        Assert.Equal(isRefused, ConfigChanges.Check(new(document.Config, "pg1"), new(changed, "pg1")).Any());
    }
}
