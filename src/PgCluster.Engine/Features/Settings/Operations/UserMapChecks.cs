using PgCluster.Engine.Access;

namespace PgCluster.Engine.Features.Settings;

/// <summary>
/// Checks a change of the user name maps, and that the rules of pg_hba.conf have their maps. PostgreSQL finds these mistakes only when it
/// refuses a login.
/// </summary>
internal static class UserMapChecks
{
    private const string Name = "UserMaps";

    /// <summary>From this version on, the database user can be all, a +role or a regular expression.</summary>
    private const int FirstWithRolePatterns = 16;

    public static IEnumerable<PreflightCheck> Run(
        IReadOnlyDictionary<string, NodeConfiguration> servers, SettingsProposal proposal, ClusterConfig config)
    {
        var checks = new List<(string Node, PreflightCheck Check)>();
        foreach (var (node, server) in servers)
        {
            if (proposal.WritesUserMaps)
            {
                checks.AddRange(OfFile(server, proposal).Concat(OfAddedLines(server, proposal)).Select(check => (node, check)));
            }

            if (proposal.WritesUserMaps || proposal.WritesAccess)
            {
                checks.AddRange(OfMissingMaps(server, proposal, config).Select(check => (node, check)));
            }
        }

        return checks.GroupBy(found => found.Check, found => found.Node)
            .Select(nodes => nodes.Key with { Evidence = $"on {string.Join(", ", nodes.Distinct())}, {nodes.Key.Evidence}" });
    }

    /// <exception cref="PgClusterException">The node does not have the new lines, or PostgreSQL rejects them.</exception>
    public static void Verify(string node, NodeConfiguration after, UserMaps wanted)
    {
        var problem = after.MapFile?.Error;
        if (problem is null && after.MapFile?.Lines?.SequenceEqual(wanted.Lines) != true)
        {
            problem = "its pg_ident.conf has other lines";
        }

        if (problem is not null)
        {
            throw new PgClusterException(Reason.InvalidConfiguration, $"{node} did not load the user name maps: {problem}")
            {
                Target = node, Remedy = "check ident_file and the agent log on that node",
            };
        }
    }

    /// <summary>What the node loses when its file is replaced, other than the lines that the request removes.</summary>
    private static IEnumerable<PreflightCheck> OfFile(NodeConfiguration server, SettingsProposal proposal)
    {
        const string CopyKept = "a copy is kept as pg_ident.conf.before-pgcluster";
        if (server.MapFile is not { } file)
        {
            yield return new("SettingsAgent", CheckStatus.Failed, "the agent is too old to manage pg_ident.conf",
                "upgrade it with Update-PgDaemon", Reason.NotSupportedHere);
            yield break;
        }

        if (file.Lines is null)
        {
            yield return new(Name, CheckStatus.Warning, $"pg_ident.conf cannot be read, and will be replaced: {file.Error}", CopyKept);
        }

        if (file.HasIncludes)
        {
            yield return new(Name, CheckStatus.Warning, "the files that pg_ident.conf includes will no longer be read",
                "change their lines with Add-PgClusterAccess -UserMap from now on");
        }

        var known = UserMapEdit.TextsOf([.. proposal.Before.UserMaps!.Lines, .. proposal.Next.UserMaps!.Lines]);
        foreach (var line in UserMapEdit.TextsOf(file.Lines).Except(known))
        {
            yield return new(Name, CheckStatus.Warning, $"the line '{line}' of pg_ident.conf will be removed, because the cluster lacks it",
                $"add it too if it is needed; {CopyKept}");
        }
    }

    private static IEnumerable<PreflightCheck> OfAddedLines(NodeConfiguration server, SettingsProposal proposal)
    {
        var major = PostgresVersions.MajorOf(server.Settings.GetValueOrDefault("server_version")?.Value);
        foreach (var line in proposal.Next.UserMaps!.Lines.Except(proposal.Before.UserMaps!.Lines).Select(UserMapLine.Parse))
        {
            var hasGroup = line.SystemPattern?.Contains('(', StringComparison.Ordinal) == true;
            var refersToGroup = line.DatabasePattern is null && line.DatabaseUser.Contains(@"\1", StringComparison.Ordinal);
            if (refersToGroup && !hasGroup)
            {
                yield return new(Name, CheckStatus.Failed, $@"'{line.Text}' uses \1, but its system user captures nothing",
                    "begin the system user with /, and put the part that is the role in parentheses", Reason.InvalidArgument);
            }

            var namesSeveralRoles = line.DatabasePattern is not null || line.DatabaseUser is "all" or ['+', ..];
            if (namesSeveralRoles && major < FirstWithRolePatterns)
            {
                yield return new(Name, CheckStatus.Warning,
                    $"PostgreSQL {major} reads {line.DatabaseUser} in '{line.Text}' as the name of one role",
                    $"write one line for each role; all, +role and regular expressions need PostgreSQL {FirstWithRolePatterns}");
            }
        }
    }

    /// <summary>Finds the rules whose map has no line after the change, unless the rule lacked its map before too.</summary>
    private static IEnumerable<PreflightCheck> OfMissingMaps(NodeConfiguration server, SettingsProposal proposal, ClusterConfig config)
    {
        var oldRules = SettingsAssessment.RulesIn(server);
        var oldLines = server.MapFile?.Lines;
        var newRules = proposal.WritesAccess ? ManagedAccess.Compose(proposal.Next.Access!, config) : oldRules;
        var newLines = proposal.WritesUserMaps ? proposal.Next.UserMaps!.Lines : oldLines;

        // Without the node's lines, it is unknown which maps it has.
        if (newLines is null)
        {
            yield break;
        }

        foreach (var rule in newRules.Where(rule => rule.MapName is { } map && !HasMap(newLines, map)))
        {
            var evidence = $"the rule '{SettingSecrets.ShowRule(rule.Text)}' will refuse every login without the map {rule.MapName}";
            var remedy = $"add the map with Add-PgClusterAccess -UserMap '{rule.MapName} SYSTEM-USER DATABASE-USER', or remove the rule";
            var isNewRule = oldRules.All(old => old.Text != rule.Text);
            var losesMap = HasMap(oldLines ?? [], rule.MapName!);
            if (rule.Comment == ManagedAccess.Generated)
            {
                yield return new("AccessMembers", CheckStatus.Failed, evidence, remedy, Reason.InvalidArgument);
            }
            else if (losesMap && !isNewRule)
            {
                yield return new(AccessChecks.Sessions, CheckStatus.Warning, evidence, "keep a line of the map, or remove the rule first");
            }
            else if (isNewRule)
            {
                yield return new(Name, CheckStatus.Warning, evidence, remedy);
            }
        }
    }

    private static bool HasMap(IEnumerable<string> lines, string name) => lines.Any(line => UserMapLine.Parse(line).Name == name);
}
