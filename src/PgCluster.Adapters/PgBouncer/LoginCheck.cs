using System.Security.Cryptography;
using System.Text.RegularExpressions;
using PgCluster.Adapters.Certificates;
using PgCluster.Adapters.Postgres;
using PgCluster.Adapters.Process;
using PgCluster.Engine;
using PgCluster.Engine.Access;
using PgCluster.Engine.Features.Settings;
using PgCluster.Engine.Poolers;

namespace PgCluster.Adapters.PgBouncer;

/// <summary>
/// Checks that a running PgBouncer admits the same logins as the primary. It runs on the pooler's host. A pooler either follows the
/// primary's logins through files that the proxy generates (<see cref="LoginFiles"/>), or has an administrator's own files.
/// </summary>
internal sealed partial class LoginCheck(
    ClusterConfig config, PoolerConfig pooler, PoolerTemplate template, IPoolerConsole console, TimeProvider time)
{
    public const string Name = "PoolerLogins";

    /// <summary>How long the check waits for the proxy to apply a recent change.</summary>
    public static readonly TimeSpan Patience = 3 * LoginFollower.Interval;

    private const string Follow = "or let the pooler follow the server (Get-Help about_PgGuide_existing)";

    /// <param name="showsAccess">False for a reader, who must not learn the primary's rules, or which roles have a password.</param>
    public async Task<PreflightCheck[]> RunAsync(ISettingsAgent primary, bool showsAccess, CancellationToken cancellationToken)
    {
        using var rights = ConfiguredRights.OfOwner(pooler.ConfigFile);

        // Both parts run concurrently. WhenAll waits for both even if one fails, and the later awaits only fetch their results.
        var finding = FindRefusalsAsync(cancellationToken);
        var comparing = CompareAsync(primary, cancellationToken);
        await Task.WhenAll(finding, comparing);
        var refusals = await finding;

        // A passed comparison is left out if the first part has found a problem.
        var comparisons = (await comparing).Where(check => refusals.Length == 0 || check.Status != CheckStatus.Passed);
        var shown = showsAccess ? comparisons : comparisons.Select(WithoutAccess).Distinct();
        return [.. refusals, .. shown];
    }

    private PreflightCheck WithoutAccess(PreflightCheck check) => check.Status == CheckStatus.Passed ? check : check with
    {
        Evidence = $"the logins of pooler {pooler.Name} may differ from the primary's; only an operator's certificate is shown how",
    };

    /// <summary>The causes for which the pooler fails a client that has the right password.</summary>
    private async Task<PreflightCheck[]> FindRefusalsAsync(CancellationToken cancellationToken)
    {
        var running = await console.ShowConfigAsync(cancellationToken);
        var disabled = (await console.ShowDatabasesAsync(cancellationToken)).Where(database => database.Disabled);

        // The defect is reported only for a pooler that follows the primary's logins.
        var defect = template.ReadEntries().FollowsLogins(pooler) && Version.TryParse(running.Version, out var version)
            ? KnownDefect.PoolerScramKeys.Describe(version)
            : null;
        var refusals = disabled
            .Select(one => Result(CheckStatus.Failed, $"refuses the clients of {one.Name}", "run ENABLE on its admin console")).ToList();
        if (defect is not null)
        {
            refusals.Add(Result(CheckStatus.Failed, $"is affected by a defect: {defect}", "install another version"));
        }

        var ofCertificates = await Task.WhenAll(config.Nodes.Select(node => VerifyAsync(node, running, cancellationToken)));
        return [.. refusals, .. ofCertificates.OfType<PreflightCheck>()];
    }

    /// <summary>Null unless the pooler verifies certificates, and would reject that of this node.</summary>
    private async Task<PreflightCheck?> VerifyAsync(NodeConfig node, PoolerSetup running, CancellationToken cancellationToken)
    {
        var mode = running.Setting("server_tls_sslmode");
        var authorities = running.Setting("server_tls_ca_file");
        if (mode is not ("verify-ca" or "verify-full") || !authorities.StartsWith('/'))
        {
            return null;
        }

        try
        {
            var why = await new ServedCertificates(config.Postgres.ConnectTimeout, time)
                .WhyUntrustedAsync(new(node.Host, node.Port), authorities, verifiesName: mode == "verify-full", cancellationToken);
            return why is null
                ? null
                : Result(CheckStatus.Failed, $"rejects the certificate of {node.Name}: {why}", "correct ssl_cert_file on that node");
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or CryptographicException)
        {
            return Unknown(pooler.Name, e.Message);
        }
    }

    /// <summary>
    /// Compares the pooler's passwords and rules with the primary's. Generated files get a short time to catch up with a change.
    /// </summary>
    private async Task<PreflightCheck[]> CompareAsync(ISettingsAgent primary, CancellationToken cancellationToken)
    {
        var entries = template.ReadEntries();
        var began = time.GetTimestamp();
        var follows = entries.FollowsLogins(pooler);
        try
        {
            while (true)
            {
                // Null would mean that the logins still have the digest that is passed. The empty digest never matches.
                var server = (await primary.ReadLoginsAsync("", cancellationToken))!;
                var running = await console.ShowConfigAsync(cancellationToken);
                if (!follows)
                {
                    return [.. OfOwnFiles(server, running, entries)];
                }

                var files = new LoginFiles(config, pooler, server, entries);
                if (files.AreLoadedBy(running) || time.GetElapsedTime(began) > Patience)
                {
                    return [.. OfGeneratedFiles(files, running)];
                }

                await Task.Delay(LoginFollower.Interval / 4, time, cancellationToken);
            }
        }
        catch (Exception e) when (e is PgClusterException or IOException or UnauthorizedAccessException or FormatException)
        {
            // A pooler with its own files gets no warning if the comparison is impossible, because its files are unreadable or the agents
            // lack the privileges for it (NotSupportedHere). It does get one for any other failure of the primary or the console.
            var hasRequestFailed = e is PgClusterException { Reason: not Reason.NotSupportedHere };
            return follows || hasRequestFailed ? [Unknown(pooler.Name, e.Message)] : [];
        }
    }

    public static PreflightCheck Unknown(string pooler, string cause) => new(
        Name, CheckStatus.Warning, $"could not compare the logins of pooler {pooler} with the primary's: {cause}",
        "correct that; until then, the pooler keeps the passwords and rules that it has");

    /// <summary>The checks for a pooler that follows the primary's logins.</summary>
    private IEnumerable<PreflightCheck> OfGeneratedFiles(LoginFiles files, PoolerSetup running)
    {
        if (!files.AreLoadedBy(running))
        {
            var outdated = Result(
                CheckStatus.Failed, "does not have the primary's current passwords and access rules",
                "reload the proxy and check its log; the template must not set auth_type, auth_file or auth_hba_file after the %include");
            return [outdated];
        }

        var untranslated = files.Rules.Incomplete.Select(rule => Result(
            PoolerRules.Refuses(rule) ? CheckStatus.Failed : CheckStatus.Warning, $"cannot apply the rule '{rule.Text}'",
            "name the roles, databases and networks instead of a pattern or an unknown host"));
        return untranslated.DefaultIfEmpty(Result(CheckStatus.Passed, "has the primary's passwords and access rules"));
    }

    /// <summary>
    /// The checks for a pooler with its own files. It can have three problems: it knows none of the primary's roles, it has outdated
    /// passwords, or it admits addresses that the primary rejects.
    /// </summary>
    private IEnumerable<PreflightCheck> OfOwnFiles(ServerLogins server, PoolerSetup running, PoolerEntries entries)
    {
        // The check ClientProbe reports a pooler that lacks the probe's role.
        server = server with { Roles = [.. server.Roles.Where(role => role.Name != ProbeRole.Name)] };

        // An administrator's pooler may use other passwords on purpose, with a forced user or for another server.
        var isGenerated = ConfiguredFile.ReadAllLines(pooler.TemplateFile).FirstOrDefault() == ProductionTemplate.Heading;
        var status = isGenerated ? CheckStatus.Failed : CheckStatus.Warning;
        var usersFile = running.Setting("auth_file");
        var users = UserLine().Matches(ReadUsers(usersFile))
            .ToLookup(line => HbaFile.Unquote(line.Groups[1].Value), line => HbaFile.Unquote(line.Groups[2].Value));

        // The roles that can log in to the pooler: those in its user list, or all if it looks them up with auth_user.
        LoginRole[] known = [.. server.Roles.Where(role => users.Contains(role.Name) || running.Setting("auth_user").Length > 0)];
        string[] stale = [.. known.Where(role => HasStalePassword(role, users)).Select(role => role.Name)];

        // Find the addresses that the primary rejects and the pooler admits. Admissions returns the logins that the second list of rules
        // admits and the first does not, and Before is the primary's rule for such a login. A rejection of all addresses does not count: it
        // either stops the pooler's own login too, or is meant for direct clients.
        var own = ReadOwnRules(running);
        var ofPrimary = new PoolerRules(server with { Roles = known }, entries.Aliases).Translated;
        var overridden = AccessComparison.Admissions([.. ofPrimary], own, new Dictionary<string, IReadOnlyList<string>>())
            .Select(admission => admission.Before);
        string[] admitted =
        [
            .. overridden.Where(rule => rule is { Rejects: true, Address: not ("" or "0.0.0.0/0" or "::/0") })
                .Select(rule => rule!.Address).Distinct(),
        ];
        PreflightCheck?[] problems =
        [
            known.Length == 0 && NeedsUserList(running, entries, own) ? OfUnknownRoles(server, users, usersFile) : null,
            stale.Length == 0 ? null : Result(status, $"has another password than the primary for {string.Join(", ", stale)}",
                $"update {usersFile} and reload PgBouncer, {Follow}"),
            admitted.Length == 0 ? null : Result(status, $"admits logins from {string.Join(", ", admitted)} that the primary refuses",
                $"reject them in PgBouncer's auth_hba_file and reload it, {Follow}"),
        ];
        return problems.OfType<PreflightCheck>().DefaultIfEmpty(
            Result(CheckStatus.Passed, "has its own files, with no outdated SCRAM password and no address that the primary rejects"));
    }

    /// <summary>For a user list that has none of the primary's roles. One with other names may serve superusers or forced users.</summary>
    private PreflightCheck? OfUnknownRoles(ServerLogins server, ILookup<string, string> users, string usersFile)
    {
        if (server.Roles.Count == 0)
        {
            return null;
        }

        var isEmpty = users.All(user => user.Key is PoolerDatabase.ConsoleName or ProbeRole.Name);
        return Result(
            isEmpty ? CheckStatus.Failed : CheckStatus.Warning,
            $"refuses the logins of {server.Roles[0].Name} and all other roles of the applications, because its user list has none of them",
            $"run Update-PgCluster; for a pooler that keeps its own files, add the roles to {usersFile} and reload PgBouncer, {Follow}");
    }

    /// <summary>False if PgBouncer can admit a role outside its user list, through auth_user or a method that ignores the list.</summary>
    private static bool NeedsUserList(PoolerSetup running, PoolerEntries entries, IEnumerable<HbaRule> rules)
    {
        if (entries.HasAuthUser)
        {
            return false;
        }

        var methods = rules.Select(rule => rule.Method).Append(running.Setting("auth_type"));
        return methods.All(method => method is not ("any" or "pam" or "ldap"));
    }

    /// <summary>Of several lines for a role in the user list, the last one counts. An empty password is not compared.</summary>
    private static bool HasStalePassword(LoginRole role, ILookup<string, string> users) =>
        users[role.Name].LastOrDefault() is { Length: > 0 } secret && Differs(secret, role);

    /// <summary>Without the file, PgBouncer has no users after its next start.</summary>
    private static string ReadUsers(string file)
    {
        try
        {
            return file.Length > 0 ? File.ReadAllText(file) : "";
        }
        catch (FileNotFoundException)
        {
            return "";
        }
    }

    /// <summary>
    /// The pooler's access rules. Without auth_type = hba, it admits every address. Only the roles in the user list are compared, so a rule
    /// for that list counts as a rule for all roles.
    /// </summary>
    private static IReadOnlyList<HbaRule> ReadOwnRules(PoolerSetup running)
    {
        var text = running.Setting("auth_type") == "hba" ? File.ReadAllText(running.Setting("auth_hba_file")) : "host all all all md5";
        return HbaRule.ParseFile(text.Replace(ProductionTemplate.ListedRoles, "all", StringComparison.Ordinal));
    }

    /// <summary>True if the pooler's secret is certainly not the role's password. Accepts returns null if it cannot tell.</summary>
    private static bool Differs(string secret, LoginRole role) =>
        secret != role.Verifier && ScramVerifier.Accepts(role.Verifier, secret) == false;

    private PreflightCheck Result(CheckStatus status, string evidence, string remedy = "") =>
        new(Name, status, $"pooler {pooler.Name} {evidence}", remedy, Reason.InvalidConfiguration);

    // A line of the user list: the quoted name, and the quoted password.
    [GeneratedRegex("""^\s*("(?:[^"]|"")*")\s*("(?:[^"]|"")*")""", RegexOptions.Multiline)]
    private static partial Regex UserLine();
}
