using System.Globalization;
using PgCluster.Engine.Access;

namespace PgCluster.Engine.Features.Settings;

/// <summary>Finds where a file differs from the stored settings, and where a node does not run with them.</summary>
internal static class SettingsDrift
{
    private const string All = SettingValues.AllNodes;

    /// <summary>A part that the cluster does not manage yet is compared as it would be imported.</summary>
    public static IEnumerable<SettingDifference> OfFile(SettingsProposal file, SettingsSurvey survey)
    {
        var stored = survey.ManagedOrImported;
        var wanted = file.Next.Settings ?? survey.ManagedOrImported;
        var values = stored.Entries().Concat(wanted.Entries()).Select(entry => (entry.Scope, entry.Name)).Distinct()
            .Where(key => stored.Find(key.Scope, key.Name) != wanted.Find(key.Scope, key.Name))
            .Select(key => Value(key.Name, key.Scope, wanted.Find(key.Scope, key.Name), stored.Find(key.Scope, key.Name),
                "the file differs from the cluster"));
        var logins = LoginsOf(file.Next).Zip(LoginsOf(file.Before)).Where(pair => pair.First != pair.Second).Select(pair =>
            new SettingDifference(SettingsAssessment.AccessName, All, SettingSecrets.ShowRule(pair.First.ToString()),
                SettingSecrets.ShowRule(pair.Second.ToString()), "the file differs from the cluster"));
        var maps = Maps(All, file.Next.UserMaps?.Lines, file.Before.UserMaps?.Lines, "the file differs from the cluster");
        return values.Concat(logins).Concat(maps).Concat(
            Rules(All, Parse(file.Next.Access?.Rules), Parse(file.Before.Access?.Rules), "the file differs from the cluster"));

        static GeneratedLogin[] LoginsOf(SettingsRevision revision) => revision.Access is { } access ? GeneratedLogin.Of(access) : [];

        static IEnumerable<HbaRule> Parse(IEnumerable<string>? rules) => (rules ?? []).Select(HbaRule.Parse);
    }

    /// <summary>A node that could not be read is a difference, so that a drift check never passes without it.</summary>
    public static IEnumerable<SettingDifference> OfNodes(SettingsSurvey survey, ClusterConfig config) =>
    [
        .. survey.Unread.Select(node => new SettingDifference("", node.Key, "", "", $"the node could not be read: {node.Value.Message}")),
        .. survey.Servers.SelectMany(node => OfNode(node.Key, node.Value, survey.Record.Current, config)),
    ];

    private static IEnumerable<SettingDifference> OfNode(
        string node, NodeConfiguration server, SettingsRevision current, ClusterConfig config)
    {
        if (server.Revision != current.Number)
        {
            yield return new(
                SettingPolicy.Revision, node, Text(current.Number), Text(server.Revision), "the node has loaded another revision");
        }

        foreach (var error in server.Errors)
        {
            yield return new("", node, "", "", $"the configuration has an error: {error}");
        }

        var wanted = (current.Settings ?? SettingValues.Empty).For(node);
        foreach (var name in wanted.Keys.Union(
            server.Settings.Where(s => s.Value.Source == SettingSource.Cluster || s.Value.PendingRestart).Select(s => s.Key)))
        {
            var setting = server.Settings.GetValueOrDefault(name);

            // The value in the node's configuration files, in the spelling that the cluster stores.
            var written = setting?.FileValue is { } text ? SettingText.Normalize(text, setting) : null;
            if (FindCause(name, wanted.GetValueOrDefault(name), written, setting) is { } cause)
            {
                // The value in force is shown if it is not the one in the files.
                var actual = setting is { PendingRestart: false, Source: not SettingSource.CommandLine } ? written : setting?.Value;
                yield return Value(name, node, wanted.GetValueOrDefault(name), actual, cause);
            }
        }

        var rules = current.Access is { } access
            ? Rules(node, ManagedAccess.Compose(access, config), SettingsAssessment.RulesIn(server), "pg_hba.conf was edited")
            : [];
        foreach (var rule in rules)
        {
            yield return rule;
        }

        foreach (var map in MapsOfNode(node, server.MapFile, current.UserMaps))
        {
            yield return map;
        }

        static string Text(long number) => number.ToString(CultureInfo.InvariantCulture);
    }

    private static IEnumerable<SettingDifference> MapsOfNode(string node, UserMapFile? file, UserMaps? stored)
    {
        return (stored, file) switch
        {
            (null, { IsManaged: true }) => [OfWholeFile("an agent has written pg_ident.conf, but the cluster stores no user name maps")],
            (null, _) => [],
            (_, null) => [OfWholeFile("the agent is too old to manage pg_ident.conf")],
            (_, { Error: { } error }) => [OfWholeFile($"pg_ident.conf has an error: {error}")],
            _ => Maps(node, stored.Lines, file.Lines, "pg_ident.conf was edited"),
        };

        SettingDifference OfWholeFile(string cause) => new(SettingsAssessment.UserMapName, node, "", "", cause);
    }

    /// <summary>The order of the lines does not matter, because a login needs any one of them.</summary>
    private static IEnumerable<SettingDifference> Maps(
        string node, IEnumerable<string>? expectedLines, IEnumerable<string>? actualLines, string cause)
    {
        var expected = UserMapEdit.TextsOf(expectedLines);
        var actual = UserMapEdit.TextsOf(actualLines);
        return
        [
            .. expected.Except(actual).Select(line => new SettingDifference(SettingsAssessment.UserMapName, node, line, "", cause)),
            .. actual.Except(expected).Select(line => new SettingDifference(SettingsAssessment.UserMapName, node, "", line, cause)),
        ];
    }

    /// <summary>Why a node does not run with the stored value of a setting; null if it does.</summary>
    /// <param name="wanted">The stored value; null for none.</param>
    /// <param name="written">The normalized value in the node's files; null if they do not set it.</param>
    /// <param name="setting">Null if the server does not know the setting.</param>
    private static string? FindCause(string name, string? wanted, string? written, ServerSetting? setting)
    {
        if (setting is { PendingRestart: true })
        {
            return "a restart is pending";
        }

        // This setting is not among the stored values. OfNode compares the revision separately.
        if (name == SettingPolicy.Revision)
        {
            return null;
        }

        if (setting is { Source: SettingSource.CommandLine } && !SettingText.IsInForce(wanted, setting))
        {
            return "the postmaster's command line overrules it";
        }

        if (written == wanted || setting?.FileValue == wanted)
        {
            return null;
        }

        return setting is { Source: SettingSource.AlterSystem } ? "postgresql.auto.conf overrules it" : "a configuration file was edited";
    }

    private static SettingDifference Value(string name, string node, string? expected, string? actual, string cause) =>
        new(name, node, SettingSecrets.Show(name, expected ?? ""), SettingSecrets.Show(name, actual ?? ""), cause);

    private static IEnumerable<SettingDifference> Rules(
        string node, IEnumerable<HbaRule> expectedRules, IEnumerable<HbaRule> actualRules, string cause)
    {
        string[] expected = [.. expectedRules.Select(rule => rule.Text)], actual = [.. actualRules.Select(rule => rule.Text)];
        (string Expected, string Actual)[] pairs =
            [.. expected.Except(actual).Select(rule => (rule, "")), .. actual.Except(expected).Select(rule => ("", rule))];

        // The same rules in another order are a difference too.
        return (pairs.Length > 0 ? pairs : expected.Zip(actual).Where(pair => pair.First != pair.Second).Take(1)).Select(pair =>
            new SettingDifference(
                SettingsAssessment.AccessName, node, SettingSecrets.ShowRule(pair.Item1), SettingSecrets.ShowRule(pair.Item2), cause));
    }
}
