namespace PgCluster.Hosts;

/// <summary>Decides, before any host is changed, whether the servers that run on the hosts form one cluster that can be adopted.</summary>
internal static class RunningServerChecks
{
    /// <summary>
    /// Checks that each host has one server, and that these are one primary and its standbys. It returns exactly one check.
    /// </summary>
    public static IEnumerable<PreflightCheck> OneCluster(IReadOnlyList<HostSurvey> hosts)
    {
        if (hosts.FirstOrDefault(host => host.Servers.Count != 1) is { } odd)
        {
            yield return new("OneServer", CheckStatus.Failed,
                $"found {odd.Servers.Count} servers on {odd.Name} that the user postgres can connect to over a Unix socket",
                "run exactly one server on each host, and let the user postgres connect without a password", Reason.PostgresUnavailable);
            yield break;
        }

        if (hosts.ToLookup(host => host.Servers[0].SystemIdentifier, host => host.Name) is { Count: > 1 } systems)
        {
            yield return new(
                "OneSystem", CheckStatus.Failed,
                string.Join("; ", systems.Select(s => $"{string.Join(", ", s)}: system identifier {s.Key}")),
                "list only the hosts of one primary and its standbys", Reason.ForeignServer);
            yield break;
        }

        var primaries = hosts.Where(host => host.Servers[0].IsPrimary).ToList();
        if (primaries is not [var primary])
        {
            yield return primaries.Count == 0
                ? new("OnePrimary", CheckStatus.Failed, "every server is a standby", "list the primary's host too", Reason.NoPrimary)
                : new("OnePrimary", CheckStatus.Failed, $"{string.Join(" and ", primaries.Select(p => p.Name))} run as primaries",
                    "keep one primary, and reinitialize the others as its standbys", Reason.SplitBrain);
            yield break;
        }

        yield return new("OnePrimary", CheckStatus.Passed, $"{primary.Name} is the only primary, and the system identifiers match");
    }

    /// <param name="isContinued">True when an earlier run has begun the adoption.</param>
    public static IEnumerable<PreflightCheck> Adoptable(HostSurvey primary, string database, bool isContinued)
    {
        if (!primary.Databases.Contains(database))
        {
            yield return new(
                "Database", CheckStatus.Failed,
                $"{primary.Name} has no database {database}; its databases are {string.Join(", ", primary.Databases)}",
                "specify the application's database with -Database", Reason.InvalidArgument);
        }

        if (!isContinued && primary.Roles.Contains(ClusterBlueprint.AgentRole))
        {
            yield return new(
                "AgentRole", CheckStatus.Failed, $"the SQL role {ClusterBlueprint.AgentRole} already exists, and adoption would alter it",
                "rename or drop that role");
        }
    }

    /// <summary>Null if every role could log in through a new pooler.</summary>
    public static PreflightCheck? FindMd5(HostSurvey primary)
    {
        if (!primary.RolesWithMd5Password.Any())
        {
            return null;
        }

        return new("Md5Passwords", CheckStatus.Warning,
            $"the poolers require SCRAM, but these SQL roles have MD5 passwords: {string.Join(", ", primary.RolesWithMd5Password)}",
            "set their passwords again with password_encryption = 'scram-sha-256' before the adoption");
    }
}
