using PgCluster.Engine.Cluster;
using PgCluster.Engine.Managers.Pacemaker;

namespace PgCluster.Tests.Unit.Pacemaker;

public sealed class CibTests
{
    [Fact]
    public void What_the_options_say()
    {
        var cib = RecordedCib.Parse("healthy");
        var changed = RecordedCib.Read("healthy")
            .Replace("name=\"stonith-enabled\" value=\"false\"", "name=\"maintenance-mode\" value=\"True\"", StringComparison.Ordinal);

        Assert.Equal((true, false, false), (cib.HasQuorum, cib.InMaintenance, cib.Fences));

        // A cluster fences unless it says that it does not.
        Assert.Equal((true, true), (Cib.Parse(changed).InMaintenance, Cib.Parse(changed).Fences));
        Assert.Equal("ignore", Cib.Parse(changed.Replace(
            "name=\"no-quorum-policy\" value=\"stop\"", "name=\"no-quorum-policy\" value=\"ignore\"",
            StringComparison.Ordinal)).QuorumPolicy);
        Assert.Equal("stop", cib.QuorumPolicy);
        Assert.False(RecordedCib.Parse("primary-cut-minority-side").HasQuorum);
    }

    [Theory]
    [InlineData("name=\"fencing-enabled\" value=\"false\"", false)]
    [InlineData("name=\"fencing-enabled\" value=\"true\"", true)]
    [InlineData("name=\"stonith-enabled\" value=\"true\"", true)]
    public void Fencing_has_a_new_name_since_Pacemaker_3_0_2(string option, bool fences) =>
        Assert.Equal(fences, Cib.Parse(
            RecordedCib.Read("healthy").Replace("name=\"stonith-enabled\" value=\"false\"", option, StringComparison.Ordinal)).Fences);

    [Fact]
    public void A_primitive_may_be_made_from_a_template()
    {
        var whole = RecordedCib.Read("healthy");
        var made = whole
            .Replace("class=\"ocf\" provider=\"heartbeat\" type=\"pgsql\"", "template=\"server\"", StringComparison.Ordinal)
            .Replace("<resources>", """
                <resources><template id="server" class="ocf" provider="heartbeat" type="pgsql"><instance_attributes id="a"><nvpair id="b" name="pgdata" value="/other"/><nvpair id="c" name="rep_mode" value="sync"/></instance_attributes></template>
                """, StringComparison.Ordinal);

        Assert.NotEqual(whole, made);
        Assert.True(Assert.Single(Cib.Parse(whole).Servers).IsSynchronous);

        // What the primitive says itself goes before.
        Assert.Equal(Cib.Parse(whole).Servers, Cib.Parse(made).Servers);
    }

    [Fact]
    public void A_constraint_that_a_move_left_behind_is_found()
    {
        Assert.Equal([new CibConstraint("cli-prefer-msPostgresql", "msPostgresql")], RecordedCib.Parse("migrated-with-constraint").Moves);
        Assert.Empty(RecordedCib.Parse("migrated-unmigrated").Moves);
    }

    [Fact]
    public void Nodes_have_their_id_their_standby_and_whether_they_are_there()
    {
        var nodes = RecordedCib.Parse("sync-node-in-standby").Nodes;

        Assert.Equal(
            [("1", "pg01", true, false), ("2", "pg02", true, false), ("3", "pg03", true, true)],
            nodes.Select(n => (n.Id, n.Name, n.IsOnline, n.InStandby)));
        Assert.Equal([false, true, true], RecordedCib.Parse("primary-cut-majority-side").Nodes.Select(n => n.IsOnline));
    }

    [Fact]
    public void A_node_in_standby_until_its_next_start_is_in_standby()
    {
        var nodes = Cib.Parse(RecordedCib.Read("healthy")
            .Replace("name=\"Postgresql-status\" value=\"HS:async\"", "name=\"standby\" value=\"on\"", StringComparison.Ordinal)).Nodes;

        Assert.Equal([false, false, true], nodes.Select(n => n.InStandby));
    }

    [Theory]
    [InlineData("1795213005", "1795213006", true)]
    [InlineData("1795213005", "0", false)]
    [InlineData("0", "0", false)]
    public void Later_versions_say_since_when_a_node_is_there(string member, string controller, bool isOnline)
    {
        var xml = RecordedCib.Read("healthy")
            .Replace("in_ccm=\"true\" crmd=\"online\"", $"in_ccm=\"{member}\" crmd=\"{controller}\"", StringComparison.Ordinal);

        Assert.All(Cib.Parse(xml).Nodes, n => Assert.Equal(isOnline, n.IsOnline));
    }

    [Fact]
    public void Failures_are_counted_by_what_was_done_and_the_resource_agent_s_reason_is_said()
    {
        var servers = PacemakerRoles.Of(RecordedCib.Parse("primary-postmaster-killed")).Servers;

        Assert.Equal(new Dictionary<string, int> { ["monitor"] = 1, ["start"] = int.MaxValue }, servers[1].Failures);
        Assert.Empty(servers[0].Failures);
        Assert.Equal(
            "STOP, DISCONNECT; My data may be inconsistent. You have to remove /var/lib/postgresql/tmp/PGSQL.lock file to force start",
            servers[1].Evidence);
    }

    [Theory]
    [InlineData("", "Root element is missing")]
    [InlineData("Could not connect to the CIB", "Data at the root level is invalid")]
    [InlineData("<crm_mon version=\"2.1.5\"/>", "the root element is <crm_mon>")]
    public void Anything_else_is_refused_with_what_it_is(string text, string why)
    {
        var refused = Assert.Throws<PgClusterException>(() => Cib.Parse(text));

        Assert.Equal(Reason.NotSupportedHere, refused.Reason);
        Assert.Contains(why, refused.Message, StringComparison.Ordinal);
    }
}
