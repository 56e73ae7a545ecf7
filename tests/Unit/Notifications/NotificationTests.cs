using System.Text.Json.Nodes;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Features.Notifications;
using PgCluster.Tests.Unit.Configuration;

namespace PgCluster.Tests.Unit.Notifications;

public sealed class NotificationTests
{
    private const string Header = "[cluster]\nname = 'shop'\n[[notifications]]\nname = 'ops'\n";
    private const string Mail = "type = 'mail'\nserver = 'mail:587'\nfrom = 'a@example.org'\nto = ['b@example.org']\n";

    private static readonly ClusterEvent Ended =
        new() { Cluster = "shop", Kind = ClusterEventKind.OperationEnded, Node = "pg01", Revision = 10 };

    [Theory]
    [InlineData("", OperationOutcome.Succeeded, true)]
    [InlineData("events = ['leaderlost']", OperationOutcome.Succeeded, false)]
    [InlineData("nodes = ['PG01']", OperationOutcome.Succeeded, true)]
    [InlineData("nodes = ['pg02']", OperationOutcome.Succeeded, false)]
    [InlineData("only_problems = true", OperationOutcome.Succeeded, false)]
    [InlineData("only_problems = true", OperationOutcome.RolledBack, true)]
    public void The_filters_of_a_receiver_select_its_events(string filter, OperationOutcome outcome, bool wanted)
    {
        var config = ConfigTexts.Load(Header + Mail + filter).Config;

        Assert.Equal(wanted, NotificationRule.Wants(config.Notifications[0], Ended with { Outcome = outcome }));
        Assert.Equal(config, ConfigTexts.Load(ConfigRenderer.Render(config, comments: true)).Config);
    }

    [Theory]
    [InlineData(null, null, 10, 0, false)]
    [InlineData(null, null, 11, 0, true)]
    [InlineData(HealthState.Unhealthy, HealthState.Unhealthy, 11, 1, false)]
    [InlineData(HealthState.Unhealthy, HealthState.Unhealthy, 11, 600, true)]
    [InlineData(HealthState.Unhealthy, HealthState.Healthy, 11, 1, true)]
    [InlineData(HealthState.Healthy, HealthState.Unhealthy, 9, 1, false)]
    [InlineData(HealthState.Healthy, HealthState.Unhealthy, 11, 1, true)]
    [InlineData(HealthState.Healthy, HealthState.Healthy, 11, 600, false)]
    public void Duplicates_are_suppressed_except_for_a_later_reminder_of_an_unhealthy_node(
        HealthState? told, HealthState? now, long revision, int secondsLater, bool isNews) =>
        Assert.Equal(
            isNews, NotificationRule.IsNews(
                Ended with { Health = now, Revision = revision, ObservedAt = Ended.ObservedAt.AddSeconds(secondsLater) },
                Ended with { Health = told }));

    [Theory]
    [InlineData("", "url_file is missing")]
    [InlineData("url_file = 'https://example.org/s3cret'", "a file that contains the URL")]
    [InlineData("url = 'https://example.org/s3cret'", "url_file")]
    [InlineData("type = 'program'", "command is missing")]
    [InlineData("type = 'mail'", "server is missing")]
    [InlineData(Mail + "events = ['Failover']", "\"LeaderLost\"")]
    [InlineData(Mail + "user = 'u'", "must be set together")]
    [InlineData(Mail + "user = 'u'\npassword_file = '/p'\nstarttls = false", "clear text")]
    public void An_invalid_receiver_is_refused(string options, string said)
    {
        var error = Assert.Throws<PgClusterException>(() => ConfigTexts.Load(Header + options));

        Assert.Contains(said, error.Message, StringComparison.Ordinal);
        Assert.DoesNotContain("s3cret", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void User_text_is_escaped_in_notifications()
    {
        var happened = Ended with { Why = "\"} <!channel>\r\n[a](b)\u001b", Evidence = new string('&', 9000) };

        var slack = JsonNode.Parse(NotificationText.Body(NotificationType.Slack, happened))!["blocks"]![1]!["text"]!;
        Assert.Equal("plain_text", (string?)slack["type"]);
        Assert.Contains("Reason: \"} &lt;!channel&gt; [a](b)\\x1b\n", (string?)slack["text"], StringComparison.Ordinal);
        Assert.InRange(((string)slack["text"]!).Length, 1, 3000);

        var card = JsonNode.Parse(NotificationText.Body(NotificationType.Teams, happened))!["attachments"]![0]!["content"]!["body"]!
            .AsArray();
        Assert.Contains(
            ("TextRun", "Reason: \"} <!channel> [a](b)\\x1b"),
            card.Select(block => block!["inlines"]![0]!).Select(run => ((string?)run["type"], (string?)run["text"])));
    }
}
