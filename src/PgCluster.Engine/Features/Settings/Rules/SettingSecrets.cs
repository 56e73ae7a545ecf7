using System.Text.RegularExpressions;

namespace PgCluster.Engine.Features.Settings;

/// <summary>Recognizes and masks the secrets in settings and pg_hba.conf rules.</summary>
internal static partial class SettingSecrets
{
    public const string Mask = "********";

    /// <summary>The mask of a secret that the cluster no longer stores.</summary>
    public const string Lost = Mask + "(replaced)";

    /// <summary>True for commands and custom settings, in which no pattern finds every secret. Reports omit their values.</summary>
    public static bool MayBeSecret(string name) =>
        name.EndsWith("_command", StringComparison.Ordinal) || name.Contains('.', StringComparison.Ordinal);

    public static bool IsSecret(string name, string value) =>
        value.Length > 0 && (SecretName().IsMatch(name) || SecretText().IsMatch(value));

    /// <summary>The value as it may be shown: <see cref="Mask"/> in place of a secret. The other overloads mask the same way.</summary>
    public static string Show(string name, string value) => IsSecret(name, value) ? Mask : value;

    public static string ShowRule(string rule) => SecretOption().Replace(rule, "${quote}${name}" + Mask + "${quote}");

    /// <summary>A rule that could not be parsed. It is cut at its first secret, because the end of that secret is unknown.</summary>
    public static string ShowInvalidRule(string rule) =>
        SecretOptionName().Match(rule) is { Success: true } name ? $"{rule[..name.Index]}{name.Value}={Mask}" : rule;

    public static SettingsRevision Show(SettingsRevision revision) => revision with
    {
        Settings = revision.Settings is { } settings
            ? SettingValues.Of(settings.Entries().Select(entry => entry with { Value = Show(entry.Name, entry.Value) }))
            : null,
        Access = revision.Access is { } access
            ? new(access.Revision, [.. access.Rules.Select(ShowRule)], Show(access.Agents), Show(access.Replication), Show(access.Poolers))
            : null,
    };

    /// <summary>Masks the secrets that a message of PostgreSQL may quote.</summary>
    public static string Redact(string message, ManagedFiles files) => files.Values.Where(entry => IsSecret(entry.Key, entry.Value))
        .Aggregate(ShowRule(message), (text, secret) => text.Replace(secret.Value, Mask, StringComparison.Ordinal));

    private static MemberLogin Show(MemberLogin login) => login with { Method = ShowRule(login.Method) };

    [GeneratedRegex("(password|passwd|passphrase|passphrase_command|secret|token|key|salt)$")]
    private static partial Regex SecretName();

    [GeneratedRegex(
        @"(pass(word|wd|phrase)?|secret|token|key)(\w*\s*=|\s+[^\s%-])|://[^/\s:]+:[^/\s]+@"
            + @"|\s(-u\s*|--user[\s=]+)\S+:\S|sshpass\s+-p|\bsig(nature)?=|authorization:",
        RegexOptions.IgnoreCase)]
    private static partial Regex SecretText();

    [GeneratedRegex("ldapbindpasswd|radiussecrets?", RegexOptions.IgnoreCase)]
    private static partial Regex SecretOptionName();

    // The first alternative is an option whose quotes begin before its name, as in "ldapbindpasswd=two words".
    [GeneratedRegex(
        """(?<quote>")(?<name>(?:ldapbindpasswd|radiussecrets?)=)[^"]*"?(?:"[^"]*"?|[^\s"])*"""
            + """|(?<name>(?:ldapbindpasswd|radiussecrets?)=)(?:"[^"]*"?|[^\s"])+""",
        RegexOptions.IgnoreCase)]
    private static partial Regex SecretOption();
}
