using System.Text;
using System.Text.Json;

namespace PgCluster.Engine.Features.Notifications;

/// <summary>
/// Formats an event for each type of receiver. Reasons and errors are untrusted text, so they appear only where markup is not interpreted.
/// </summary>
internal static class NotificationText
{
    // Slack refuses a block of more than 3000 characters.
    private const int Longest = 2900;

    /// <summary>One line.</summary>
    public static string Title(ClusterEvent happened) =>
        Cut(Line($"[{happened.Cluster}] {(NotificationRule.IsProblem(happened) ? "Problem: " : "")}{NotificationTitle.Of(happened)}"), 150);

    /// <summary>Plain text for mail, otherwise JSON.</summary>
    public static string Body(NotificationType type, ClusterEvent happened) => type switch
    {
        NotificationType.Mail => Facts(happened),
        NotificationType.Slack => $$"""
            { "text": {{ForSlack(Title(happened))}}, "mrkdwn": false, "parse": "none", "unfurl_links": false, "unfurl_media": false, "blocks": [
              { "type": "section", "text": { "type": "plain_text", "emoji": false, "text": {{ForSlack(Title(happened))}} } },
              { "type": "section", "text": { "type": "plain_text", "emoji": false, "text": {{ForSlack(Facts(happened))}} } } ] }
            """,
        NotificationType.Teams => $$"""
            { "type": "message", "attachments": [ { "contentType": "application/vnd.microsoft.card.adaptive", "content": { "type": "AdaptiveCard", "version": "1.2", "body": [
              {{string.Join(",\n  ", Facts(happened).Split('\n').Select(line => ForTeams(line, "Default")).Prepend(ForTeams(Title(happened), "Bolder")))}} ] } } ] }
            """,
        _ => Json(happened) + "\n",
    };

    private static string Json(ClusterEvent happened)
    {
        var json = JsonSerializer.SerializeToNode(happened, EngineJson.Default.ClusterEvent)!;
        json["title"] = Line(NotificationTitle.Of(happened));
        json["problem"] = NotificationRule.IsProblem(happened);
        return json.ToJsonString();
    }

    private static string Facts(ClusterEvent happened)
    {
        (string Name, string? Value)[] facts =
        [
            ("Event", happened.Condition ?? happened.Kind.ToString()), ("Time", $"{happened.ObservedAt:u}"), ("Node", happened.Node),
            ("Pooler", happened.Pooler), ("Operation", happened.Operation), ("By", happened.Actor),
            ("Reason", happened.Why), ("Details", happened.Evidence),
        ];
        return string.Join('\n', facts.Where(f => !string.IsNullOrEmpty(f.Value)).Select(f => Cut(Line($"{f.Name}: {f.Value}"), 1000)));
    }

    private static string ForSlack(string text) =>
        Quoted(Cut(new StringBuilder(text).Replace("&", "&amp;").Replace("<", "&lt;").Replace(">", "&gt;").ToString(), Longest));

    // A TextBlock would read Markdown; a TextRun does not.
    private static string ForTeams(string text, string weight) =>
        $$"""{ "type": "RichTextBlock", "spacing": "Small", "inlines": [ { "type": "TextRun", "weight": "{{weight}}", "text": {{Quoted(text)}} } ] }""";

    private static string Quoted(string text) => JsonSerializer.Serialize(text, EngineJson.Default.String);

    private static string Line(string text) => VisibleText.Of(text.ReplaceLineEndings(" "));

    private static string Cut(string text, int length) =>
        text.Length <= length ? text : text[..(char.IsLowSurrogate(text[length]) ? length - 1 : length)] + "...";
}
