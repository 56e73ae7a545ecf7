using System.Net.Mail;
using static PgCluster.Engine.Configuration.ConfigKinds;

namespace PgCluster.Engine.Configuration;

/// <summary>How a receiver is told.</summary>
internal enum NotificationType
{
    /// <summary>The event as JSON, posted to a URL.</summary>
    Webhook,

    /// <summary>A message for an incoming webhook of Slack.</summary>
    Slack,

    /// <summary>An Adaptive Card for a workflow of Microsoft Teams.</summary>
    Teams,

    /// <summary>A mail in plain text.</summary>
    Mail,

    /// <summary>A program that reads the event as JSON.</summary>
    Program,
}

/// <summary>One receiver of events.</summary>
internal sealed record NotificationConfig
{
    /// <summary>Its name, the same on every host.</summary>
    public required string Name { get; init; }

    /// <summary>How it is told.</summary>
    public NotificationType Type { get; init; }

    /// <summary>The kinds of events it gets.</summary>
    public ConfigList<string> Events { get; init; } =
        ["LeaderLost", "PrimaryPublished", "OperationEnded", "HealthChanged", "SuspensionBegan", "SuspensionEnded"];

    /// <summary>The nodes whose events it gets; empty for all.</summary>
    public ConfigList<string> Nodes { get; init; } = [];

    /// <summary>True when it gets bad news only.</summary>
    public bool OnlyProblems { get; init; }

    /// <summary>How long one attempt may take.</summary>
    public TimeSpan Timeout { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>File with the webhook's URL.</summary>
    public string UrlFile { get; init; } = "";

    /// <summary>The program and its arguments.</summary>
    public ConfigList<string> Command { get; init; } = [];

    /// <summary>The mail server.</summary>
    public HostPort? Server { get; init; }

    /// <summary>False to talk to the mail server in clear text.</summary>
    public bool Starttls { get; init; } = true;

    /// <summary>True to begin with TLS instead of STARTTLS.</summary>
    public bool ImplicitTls { get; init; }

    /// <summary>Port 465 is reserved for implicit TLS.</summary>
    internal bool UsesImplicitTls => ImplicitTls || Server?.Port == 465;

    /// <summary>The name sent with EHLO; empty for the host's full name.</summary>
    public string HeloName { get; init; } = "";

    /// <summary>PEM file with the only CAs that are trusted; empty for those of the host.</summary>
    public string CaFile { get; init; } = "";

    /// <summary>The sender's address.</summary>
    public string From { get; init; } = "";

    /// <summary>The recipients' addresses.</summary>
    public ConfigList<string> To { get; init; } = [];

    /// <summary>The login at the mail server.</summary>
    public string User { get; init; } = "";

    /// <summary>File with its password.</summary>
    public string PasswordFile { get; init; } = "";

    internal static ConfigSection Section()
    {
        string[] kinds = [.. Enum.GetNames<ClusterEventKind>().Except([nameof(ClusterEventKind.Current), nameof(ClusterEventKind.Gap)])];
        var events = new NamesKind(
            "kinds", $"an array of {string.Join(", ", kinds.Select(TomlText.Quote))}",
            kind => kinds.Contains(kind, StringComparer.OrdinalIgnoreCase));
        var nodes = new NamesKind("names", "different names of nodes, or an empty array", name => name.Length > 0);
        var addresses = new NamesKind(
            "addresses", "different mail addresses such as [\"dba@example.org\"]", text => MailAddress.TryCreate(text, out _));
        const string NoUrl = "the path of a file that holds the URL";
        var urlFile = new TextKind<string>(
            "path", NoUrl,
            (text, directory) => text.Contains("://", StringComparison.Ordinal)
                ? new("", NoUrl, "a URL, which is a secret")
                : OptionalPath.Parse(text, directory),
            text => text);
        return new TableArraySection<NotificationConfig>("notifications", "One receiver that the agents tell what happens.",
            new() { Name = "" }, c => c.Notifications, (c, v) => c with { Notifications = v })
        {
            {
                "name", ConfigKinds.Name, n => n.Name, (n, v) => n with { Name = v }, "The receiver's name, the same on every host.",
                Fallback.None
            },
            { "type", Choice<NotificationType>(), n => n.Type, (n, v) => n with { Type = v }, "How it is told." },
            {
                "events", events, n => n.Events, (n, v) => n with { Events = v },
                "The kinds of events it gets, as Watch-PgCluster names them."
            },
            {
                "nodes", nodes, n => n.Nodes, (n, v) => n with { Nodes = v },
                "Leaves out events about other nodes than these; empty for all."
            },
            { "only_problems", TrueOrFalse, n => n.OnlyProblems, (n, v) => n with { OnlyProblems = v },
                "True for problems only: automatic failovers, crashes, unsafe states, unhealthy nodes and failed operations." },
            { "timeout", Duration(), n => n.Timeout, (n, v) => n with { Timeout = v }, "How long one attempt may take." },
            { "url_file", urlFile, n => n.UrlFile, (n, v) => n with { UrlFile = v }, "File with the URL, for webhook, slack and teams." },
            {
                "command", CommandLine, n => n.Command, (n, v) => n with { Command = v },
                "The program that reads the event as JSON from standard input."
            },
            { "server", OptionalAddress, n => n.Server, (n, v) => n with { Server = v }, "The mail server." },
            {
                "starttls", TrueOrFalse, n => n.Starttls, (n, v) => n with { Starttls = v },
                "False to talk to the mail server in clear text."
            },
            { "implicit_tls", TrueOrFalse, n => n.ImplicitTls, (n, v) => n with { ImplicitTls = v },
                "True to begin with TLS instead of STARTTLS. Port 465 always does." },
            { "helo_name", Text, n => n.HeloName, (n, v) => n with { HeloName = v },
                "The name sent with EHLO; empty for the host's full name." },
            { "ca_file", OptionalPath, n => n.CaFile, (n, v) => n with { CaFile = v },
                "PEM file with the CA of the mail server or the URL; empty for the host's CAs." },
            { "from", Text, n => n.From, (n, v) => n with { From = v }, "The sender's mail address." },
            { "to", addresses, n => n.To, (n, v) => n with { To = v }, "The recipients' mail addresses." },
            { "user", Text, n => n.User, (n, v) => n with { User = v }, "The login at the mail server; empty for none." },
            {
                "password_file", OptionalPath, n => n.PasswordFile, (n, v) => n with { PasswordFile = v },
                "File with that login's password."
            },
        };
    }

    internal IEnumerable<ConfigViolation> Check(string path)
    {
        var isMail = Type == NotificationType.Mail;
        (bool IsBroken, string Key, string Problem)[] rules =
        [
            (Events.Count == 0, "events", "is empty; expected at least one kind"),
            (Type is not (NotificationType.Mail or NotificationType.Program) && UrlFile.Length == 0, "url_file",
                "is missing; expected a file with the URL, or type \"mail\" or \"program\""),
            (Type == NotificationType.Program && Command.Count == 0, "command", "is missing; expected a program with its arguments"),
            (isMail && Server is null, "server", "is missing; expected host:port of the mail server"),
            (isMail && !MailAddress.TryCreate(From, out _), "from", "is no mail address; expected one such as \"pgcluster@example.org\""),
            (HeloName.Length > 0 && Uri.CheckHostName(HeloName) == UriHostNameType.Unknown, "helo_name",
                "is no host name; expected one such as \"db1.example.org\""),
            (isMail && To.Count == 0, "to", "is missing; expected at least one mail address"),
            (isMail && (User.Length > 0) != (PasswordFile.Length > 0), "user", "goes with password_file; expected both or none"),
            (isMail && User.Length > 0 && !Starttls && !UsesImplicitTls, "starttls",
                "is false, so the password would go in clear text; expected true, or no user"),
        ];
        return rules.Where(rule => rule.IsBroken).Select(
            rule => new ConfigViolation([$"{path}.{rule.Key}", $"{path}.type", $"{path}.name"], $"{path}.{rule.Key} {rule.Problem}"));
    }
}
