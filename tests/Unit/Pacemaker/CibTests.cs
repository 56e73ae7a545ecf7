using PgCluster.Engine.Cluster;
using PgCluster.Engine.Managers.Pacemaker;

namespace PgCluster.Tests.Unit.Pacemaker;

public sealed class CibTests
{
    [Fact]
    public void Cluster_options_and_quorum_are_parsed()
    {
        var cib = RecordedCib.Parse("healthy");
        var changed = RecordedCib.Read("healthy")
            .Replace("name=\"stonith-enabled\" value=\"false\"", "name=\"maintenance-mode\" value=\"True\"", StringComparison.Ordinal);

        Assert.Equal((true, false, false), (cib.HasQuorum, cib.InMaintenance, cib.Fences));

        // Fencing is enabled by default.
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
    public void Both_names_of_the_fencing_option_are_recognized(string option, bool fences) =>
        Assert.Equal(fences, Cib.Parse(
            RecordedCib.Read("healthy").Replace("name=\"stonith-enabled\" value=\"false\"", option, StringComparison.Ordinal)).Fences);

    [Fact]
    public void A_primitive_inherits_from_its_template()
    {
        var whole = RecordedCib.Read("healthy");
        var made = whole
            .Replace("class=\"ocf\" provider=\"heartbeat\" type=\"pgsql\"", "template=\"server\"", StringComparison.Ordinal)
            .Replace("<resources>", """
                <resources><template id="server" class="ocf" provider="heartbeat" type="pgsql"><instance_attributes id="a"><nvpair id="b" name="pgdata" value="/other"/><nvpair id="c" name="rep_mode" value="sync"/></instance_attributes></template>
                """, StringComparison.Ordinal);

        Assert.NotEqual(whole, made);
        Assert.True(Assert.Single(Cib.Parse(whole).Servers).IsSynchronous);

        // The primitive's own attributes override the template's.
        Assert.Equal(Cib.Parse(whole).Servers, Cib.Parse(made).Servers);
    }

    [Fact]
    public void A_constraint_that_a_move_left_behind_is_found()
    {
        Assert.Equal([new CibConstraint("cli-prefer-msPostgresql", "msPostgresql")], RecordedCib.Parse("migrated-with-constraint").Moves);
        Assert.Empty(RecordedCib.Parse("migrated-unmigrated").Moves);
    }

    [Fact]
    public void Nodes_have_their_id_online_state_and_standby_mode()
    {
        var nodes = RecordedCib.Parse("sync-node-in-standby").Nodes;

        Assert.Equal(
            [("1", "pg01", true, false), ("2", "pg02", true, false), ("3", "pg03", true, true)],
            nodes.Select(n => (n.Id, n.Name, n.IsOnline, n.InStandby)));
        Assert.Equal([false, true, true], RecordedCib.Parse("primary-cut-majority-side").Nodes.Select(n => n.IsOnline));
    }

    [Fact]
    public void A_transient_standby_attribute_is_recognized()
    {
        var nodes = Cib.Parse(RecordedCib.Read("healthy")
            .Replace("name=\"Postgresql-status\" value=\"HS:async\"", "name=\"standby\" value=\"on\"", StringComparison.Ordinal)).Nodes;

        Assert.Equal([false, false, true], nodes.Select(n => n.InStandby));
    }

    [Theory]
    [InlineData("1795213005", "1795213006", true)]
    [InlineData("1795213005", "0", false)]
    [InlineData("0", "0", false)]
    public void Membership_timestamps_of_later_Pacemaker_versions_are_parsed(string member, string controller, bool isOnline)
    {
        var xml = RecordedCib.Read("healthy")
            .Replace("in_ccm=\"true\" crmd=\"online\"", $"in_ccm=\"{member}\" crmd=\"{controller}\"", StringComparison.Ordinal);

        Assert.All(Cib.Parse(xml).Nodes, n => Assert.Equal(isOnline, n.IsOnline));
    }

    [Fact]
    public void Failures_are_counted_per_operation_and_the_exit_reason_is_reported()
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
    public void Text_that_is_not_a_CIB_is_refused_with_the_cause(string text, string why)
    {
        var refused = Assert.Throws<PgClusterException>(() => Cib.Parse(text));

        Assert.Equal(Reason.NotSupportedHere, refused.Reason);
        Assert.Contains(why, refused.Message, StringComparison.Ordinal);
    }
}
