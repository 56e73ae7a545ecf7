using PgCluster.Switchover;

namespace PgCluster.Tests.Unit.Switchover;

public sealed class DefinitionRulesTests
{
    [Fact]
    public void The_objects_of_a_missing_table_are_not_listed_separately()
    {
        Definition[] both = [new("table", "public.a", "", "", "", "")];
        Definition[] source =
        [
            .. both, new("index", "public.i", "table public.a", "ON a", "", ""),
            new("table", "public.b", "", "", "", ""), new("column", "public.b.id", "table public.b", "integer", "", ""),
        ];

        Assert.Equal(["index public.i", "table public.b"], DefinitionRules.Differing(source, both).Select(p => p.Either.Key));
    }

    [Theory]
    [InlineData("view", "public.v", "a", "b", true)]
    [InlineData("index", "public.i", "a", null, true)]
    [InlineData("index", "public.i", null, "b", false)]
    [InlineData("trigger", "t on public.a", null, "b", true)]
    [InlineData("policy", "p on public.a", null, "b", true)]
    [InlineData("privileges of schema", "shop", "a", "b", true)]
    [InlineData("privileges of schema", "public", "a", "b", false)]
    [InlineData("default privileges", "for role shop on tables", "a", null, false)]
    public void A_difference_stops_a_move_unless_it_is_harmless(string kind, string name, string? source, string? target, bool stops) =>
        Assert.Equal(stops, DefinitionRules.Stops(new(kind, name, source, target)));

    [Fact]
    public void Options_that_an_earlier_version_stored_accept_nothing()
    {
        const string Stored = """{"options": {"source_uri": "postgresql://a/x", "target_uri": "postgresql://b/x"}, "engine": "Logical"}""";

        Assert.Empty(SwitchoverDefinition.FromJson(Stored)!.Options.Accept);
    }

    [Theory]
    [InlineData("psql:/t/s.sql:7: ERROR:  53200: out of shared memory\n", CheckStatus.Warning, "locks")]
    [InlineData(
        "psql:/t/s.sql:2: NOTICE:  00000: x\npsql:/t/s.sql:7: FEHLER:  42883: no f()\npsql:/t/s.sql:7: "
            + "STATEMENT:  CREATE VIEW v\n AS secret",
        CheckStatus.Failed, "target: no f() (CREATE VIEW v)")]
    [InlineData("psql: error: connection refused", CheckStatus.Failed, "connection refused")]
    public void A_failed_trial_restore_is_reported_with_its_cause(string said, CheckStatus status, string cause)
    {
        var check = SchemaTrial.Judge(said, Facts.Options);

        Assert.Equal(status, check.Status);
        Assert.Contains(cause, check.Evidence, StringComparison.Ordinal);
    }
}
