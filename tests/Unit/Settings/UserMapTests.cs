using PgCluster.Engine.Access;
using PgCluster.Engine.Cluster;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Features.Backups;
using PgCluster.Engine.Features.Settings;
using PgCluster.Engine.Store;
using PgCluster.Hosts;
using PgCluster.Tests.Unit.Configuration;
using PgCluster.Tests.Unit.Support;

namespace PgCluster.Tests.Unit.Settings;

/// <summary>How a request changes the user name maps, and how they are stored.</summary>
public sealed class UserMapTests
{
    private const string Ann = "os ann app";
    private const string Bob = "os bob app";

    private static readonly ClusterConfig Config = ConfigTexts.Load(ConfigTexts.ThreeNodes).Config;
    private static readonly SettingsRequest Adoption = new() { Values = new Dictionary<string, string?>(), AddRules = [] };

    [Fact]
    public void Only_a_change_of_the_maps_or_an_adoption_imports_the_lines_of_the_primary()
    {
        var survey = Survey(Server(Ann), Server(Ann));

        Assert.Null(Propose(new() { AddRules = ["local all bob reject"] }, survey).Next.UserMaps);
        Assert.Null(Propose(new() { FileText = "[pg_hba]" }, survey).Next.UserMaps);
        Assert.Equal([Ann], Propose(Adoption, survey).Next.UserMaps!.Lines);
        var added = Propose(new() { AddUserMaps = [Bob, "os  ann app"] }, survey);
        Assert.Equal([Ann, Bob], added.Next.UserMaps!.Lines);
        Assert.Equal((true, true, false), (added.Imports, added.WritesUserMaps, added.WritesAccess));
        Assert.Equal([Bob], Propose(new() { FileText = "[pg_ident]\n" + Bob }, survey).Next.UserMaps!.Lines);
    }

    [Fact]
    public void An_old_agent_prevents_a_change_of_the_maps_but_not_an_adoption()
    {
        var survey = Survey(Server(Ann), Server() with { MapFile = null });

        Assert.Equal(("SettingsAgent", CheckStatus.Failed), Finding(new() { AddUserMaps = [Bob] }, survey));
        Assert.Null(Propose(Adoption, survey).Next.UserMaps);
        Assert.EndsWith("pg02", Assert.Single(Propose(Adoption, survey).Notes).Evidence, StringComparison.Ordinal);
    }

    [Fact]
    public void A_line_that_is_not_stored_cannot_be_removed() => Assert.Equal(
        Reason.InvalidArgument,
        Assert.Throws<PgClusterException>(() => Propose(new() { RemoveUserMaps = [Bob] }, Survey(Server(Ann), Server(Ann)))).Reason);

    [Fact]
    public void The_plan_warns_of_a_line_that_only_a_standby_has() =>
        Assert.Equal(("UserMaps", CheckStatus.Warning), Finding(new() { AddUserMaps = ["os cy app"] }, Survey(Server(Ann), Server(Bob))));

    [Theory]
    [InlineData(@"os ann \1", CheckStatus.Failed)]
    [InlineData(@"os /^ann$ \1", CheckStatus.Failed)]
    [InlineData("os ann +staff", CheckStatus.Warning)]
    public void A_line_that_cannot_match_is_reported(string line, CheckStatus status) =>
        Assert.Equal(("UserMaps", status), Finding(new() { AddUserMaps = [line] }, Survey(Server(Ann), Server(Ann))));

    [Fact]
    public void A_rule_without_its_map_is_a_warning_and_the_loss_of_a_used_map_needs_a_confirmation()
    {
        var survey = Survey(Server(Ann, Bob), Server(Ann, Bob));

        Assert.Equal(("UserMaps", CheckStatus.Warning), Finding(new() { AddRules = ["host all +staff all gss map=\"krb\""] }, survey));
        Assert.Equal((AccessChecks.Sessions, CheckStatus.Warning), Finding(new() { RemoveUserMaps = [Ann, Bob] }, survey));
        Assert.Empty(Checks(new() { RemoveUserMaps = [Ann] }, survey));
        Assert.Empty(Checks(new() { AddRules = ["host all +staff all gss map=krb"], AddUserMaps = [@"krb /^(.*)@X$ \1"] }, survey));
        Assert.Contains(
            Checks(new() { AddRules = ["generated replication hostssl cert map=nodes"] }, survey),
            check => check is { Name: "AccessMembers", Status: CheckStatus.Failed });
    }

    [Theory]
    [InlineData(5, true)]
    [InlineData(4, false)]
    public void The_maps_survive_a_rewrite_of_their_record_by_an_older_version_but_not_its_deletion(long copiedAt, bool survives)
    {
        var rewritten = new SettingsRecord(new(3), 4) { Rollout = new(new(4), ["pg01"], 9) };
        var copy = new StoreEntry(StoreKeys.UserMaps, new UserMaps(2, [Ann]).ToJson(), copiedAt, copiedAt, 1);

        var record = SettingsRecord.Read(new(StoreKeys.Settings, rewritten.ToJson(), 5, 8, 4), copy)!;

        Assert.Equal(survives ? [Ann] : null, record.Current.UserMaps?.Lines);
        Assert.Equal(record.Current.UserMaps, record.Rollout!.Revision.UserMaps);
    }

    [Fact]
    public void A_reader_sees_no_maps()
    {
        var entry = SettingsHistory.EntryOf(new(1), new(2) { UserMaps = new(2, [Ann]) });

        Assert.Equal([Ann], entry.UserMaps!.Lines);
        Assert.Null(SettingsHistory.ForReader(entry).UserMaps);
        Assert.InRange(StoreKeys.UserMaps, StoreKeys.Settings, StoreKeys.SettingsHistory, StringComparer.Ordinal);
    }

    [Fact]
    public void The_maps_are_imported_again_after_etcd_has_lost_them()
    {
        var server = Server() with { Revision = 7, MapFile = new([Ann]) { IsManaged = true } };

        Assert.Equal([Ann], Propose(new() { AddRules = ["local all bob reject"] }, Survey(server, server)).Next.UserMaps!.Lines);
    }

    [Fact]
    public void An_edited_file_is_a_difference()
    {
        var record = new SettingsRecord(new(0) { UserMaps = new(0, [Ann, Bob]) }, 0);
        var survey = Survey(Server(Bob, Ann), Server(Ann)) with { Entry = new(StoreKeys.Settings, record.ToJson(), 1, 1, 1) };

        var difference = Assert.Single(SettingsDrift.OfNodes(survey, Config));

        Assert.Equal(("pg_ident", "pg02", Bob), (difference.Name, difference.Node, difference.Expected));
    }

    [Fact]
    public void The_health_check_fails_for_an_agent_that_has_the_revision_without_its_maps()
    {
        var view = SampleView.Sound();
        view = view with
        {
            Nodes = [.. view.Nodes.Select(node => node with
            {
                Report = new NodeReport(node.Name, node.Postgres!, "", default)
                {
                    Settings = new(3) { MapFile = node.Name == "pg03" ? null : "/data/pg_ident.conf" },
                },
            })],
        };

        Assert.StartsWith("pg03 does not have", Assert.Single(SettingsChecks.Checkup(view)).Evidence, StringComparison.Ordinal);
    }

    [Fact]
    public void A_cluster_from_a_backup_gets_the_maps()
    {
        var lost = new ClusterManifest(SettingValues.Empty, ["local all all peer map=os"], [], DatabaseNeeds.None) { UserMaps = [Ann] };

        Assert.Equal([Ann], SettingsFile.Parse(LostConfiguration.FileFor(lost, Config).ToString()).UserMaps);
    }

    private static NodeConfiguration Server(params string[] lines) => new(
        0, new Dictionary<string, ServerSetting> { ["server_version"] = new("15.4", SettingSource.Default) },
        "local all all peer map=os\nhost all all all scram-sha-256\n")
    {
        MapFile = new(lines),
    };

    private static SettingsSurvey Survey(NodeConfiguration primary, NodeConfiguration standby) => new(
        null, new Dictionary<string, NodeConfiguration> { ["pg01"] = primary, ["pg02"] = standby },
        new Dictionary<string, PgClusterException>());

    private static SettingsProposal Propose(SettingsRequest request, SettingsSurvey survey) =>
        SettingsProposal.Of(request, survey, Config, "pg01");

    private static IEnumerable<PreflightCheck> Checks(SettingsRequest request, SettingsSurvey survey) =>
        UserMapChecks.Run(survey.Servers, Propose(request, survey), Config);

    private static (string Name, CheckStatus Status) Finding(SettingsRequest request, SettingsSurvey survey) =>
        Assert.Single(Checks(request, survey).Select(check => (check.Name, check.Status)));
}
