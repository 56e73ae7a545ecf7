using PgCluster.Adapters.Postgres;

namespace PgCluster.Tests.Unit.Postgres;

public sealed class SqlScriptTests
{
    private static readonly Dictionary<string, object?> Values = new() { ["@a"] = 1, ["@b"] = 2 };

    [Theory]
    [InlineData("SELECT 'it''s; @a', \"x;\", E'\\';', '\\'")]
    [InlineData("DO $x$ BEGIN PERFORM $$;$$; END $x$")]
    [InlineData("SELECT /* a /* nested; */ comment; */ 1 -- ;\r\n + a$b$")]
    [InlineData("SELECT x <@a, y @@b, @ c, @5, z @> w")]
    [InlineData("(SELECT 1)")]
    [InlineData("CREATE RULE r AS ON INSERT TO t DO (SELECT 1; SELECT 2)")]
    [InlineData("create function f() returns int begin atomic select case when true then 1 end; select 2; end")]
    public void A_statement_ends_only_at_its_own_semicolon(string sql) =>
        Assert.Equal(["BEGIN", sql, sql, "COMMIT"], SqlScript.Parse($"\uFEFF{sql};;\r\n{sql}; -- end", Values).Select(s => s.Text));

    [Theory]
    [InlineData("SELECT 'open; DROP TABLE t")]
    [InlineData("/* open /* */ ; DROP TABLE t")]
    [InlineData("SELECT $$open; DROP TABLE t")]
    public void An_unterminated_token_is_left_to_the_server(string sql) =>
        Assert.Equal(sql, Assert.Single(SqlScript.Parse(sql, Values)).Text);

    [Fact]
    public void Parameters_are_numbered_for_each_statement() => Assert.Equal(
        ["begin:", "SELECT $1, $2, $1:2,1", "SELECT $1:1", "end:"],
        SqlScript.Parse("begin; SELECT @b, @a, @b; SELECT @a; end", Values).Select(s => $"{s.Text}:{string.Join(',', s.Values)}"));

    [Theory]
    [InlineData("SELECT @a; SELECT @b", "")]
    [InlineData("SELECT @a -- AND @b", "@b")]
    [InlineData("SELECT @a, 'ann@b', '@a', '@best'", "@b")]
    public void Unused_values_are_found(string sql, string unused) =>
        Assert.Equal(unused, string.Join(' ', SqlScript.FindUnused(sql, Values)));

    [Theory]
    [InlineData("DELETE FROM t WHERE name <> '@a'", "@a")]
    [InlineData("DELETE FROM t WHERE name NOT LIKE E'%@A%'", "@a")]
    [InlineData("DELETE FROM t WHERE name NOT IN ($1)", "$1 $2")]
    [InlineData("DELETE FROM t", "$1")]
    public void An_unused_value_that_changes_the_meaning_is_refused(string sql, string given)
    {
        var values = given.Split(' ').ToDictionary(name => name, object? (_) => "ann");

        var error = Assert.Throws<PgClusterException>(() => SqlScript.FindUnused(sql, values));

        Assert.Contains(given.Split(' ')[^1], error.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("DELETE FROM t WHERE id = @id", "@id")]
    [InlineData("SELECT @a; DELETE FROM t WHERE id=@_id", "@_id")]
    [InlineData("UPDATE t SET x = $1 WHERE id = @b", "$1")]
    [InlineData("DO $$ BEGIN DELETE FROM t WHERE a = @a; END $$", "@a")]
    [InlineData("CREATE PROCEDURE p() BEGIN ATOMIC DELETE FROM t WHERE a = @a; END", "@a")]
    [InlineData("start transaction; DELETE FROM t", "open")]
    [InlineData("BEGIN; SAVEPOINT s; ROLLBACK TO s", "open")]
    [InlineData("BEGIN; COMMIT AND CHAIN; DELETE FROM t", "open")]
    [InlineData("DELETE FROM t; copy t (a) from stdin", "COPY")]
    public void SQL_that_cannot_complete_is_refused(string sql, string cause) =>
        Assert.Contains(cause, Assert.Throws<PgClusterException>(() => SqlScript.Parse(sql, Values)).Message, StringComparison.Ordinal);
}
