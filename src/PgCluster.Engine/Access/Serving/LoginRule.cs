namespace PgCluster.Engine.Access;

/// <summary>
/// Decides whether a login that has succeeded before would succeed now. The agent does not have the applications' passwords, so it cannot
/// try the login. It evaluates the server's pg_hba.conf, roles and databases instead.
/// </summary>
internal sealed class LoginRule(AccessFacts server)
{
    // Limits the work for a pooler that no rule admits.
    private const int MaxCandidates = 2000;

    private static readonly TimeSpan RecentUse = TimeSpan.FromHours(1);

    private readonly HbaMatcher _matcher = new(server.Addresses);
    // Null if the agent may not read pg_hba.conf.
    private readonly HbaRule[]? _rules = server.Rules?.Select(HbaRule.Of).ToArray();

    /// <summary>The authentication method of the rule that admits the login; null if it is rejected, or its rule is uncertain.</summary>
    public string? MethodOf(SessionLogin login) => Find(login) is ({ Rejects: false } rule, IsCertain: true) ? rule.Method : null;

    /// <summary>
    /// Why the login would fail now. Null if it would succeed, or if the refusal is intended: an operator has dropped its role or its
    /// database, or has confirmed the rules that refuse it.
    /// </summary>
    public ServingFault? Judge(KnownLogin known)
    {
        var login = known.Login;
        if (!server.Roles.TryGetValue(login.User, out var role) || !server.Databases.TryGetValue(login.Database!, out var database))
        {
            return null;
        }

        var (rule, isCertain) = Find(login);
        var ruleCause = isCertain ? ByRule(rule, known) : null;
        var tlsCause = login.UsesTls && !server.OffersTls ? "it uses TLS, but ssl is off" : null;

        // An operator has confirmed the rules that refuse this login, and it has no session any more. The refusal is therefore intended.
        var isRefusalIntended = ruleCause is not null && server.AreRulesConfirmed && known.IdleSeconds > 0;
        if (isRefusalIntended && tlsCause is null)
        {
            return null;
        }

        var part = $"on database {login.Database} from {login.Address ?? "the Unix socket"}";
        var cause = tlsCause ?? ruleCause ?? ByPassword(isCertain ? rule : null, role) ?? ByPrivileges(role, database);
        if (cause is not null)
        {
            // A login that has not been used for an hour may have been retired on purpose, so its fault is not certain.
            return new(login.User, part, cause, IsCertain: known.IdleSeconds < RecentUse.TotalSeconds);
        }

        // No cause was found. An uncertain rule is still reported, unless the agent could not read any rule.
        if (isCertain || _rules is null)
        {
            return null;
        }

        return new(login.User, part, "only the server can evaluate its rule in pg_hba.conf", IsCertain: false);
    }

    /// <summary>
    /// Why the server would refuse every application's login through a pooler; null if it might accept one. An idle pooler has no session
    /// to judge, so this tries the combinations of databases and roles from its host.
    /// </summary>
    /// <param name="tlsMode">Its server_tls_sslmode.</param>
    public ServingFault? JudgePooler(string name, string host, string tlsMode)
    {
        var subject = $"the clients of pooler {name}";
        var part = $"from {host}";
        if (!server.OffersTls && tlsMode is "require" or "verify-ca" or "verify-full")
        {
            return new(subject, part, $"the pooler has server_tls_sslmode = {tlsMode}, but ssl is off");
        }

        var usesTls = server.OffersTls && AsksForTls(tlsMode);
        var logins = (
            from database in server.Databases.Keys
            from role in server.Roles
            where role.Value is { CanLogIn: true, IsSuperuser: false }
            from address in _matcher.AddressesOf(host)
            select new SessionLogin(address, database, role.Key, usesTls)).Take(MaxCandidates).ToList();
        if (logins.Count == 0 || !logins.TrueForAll(IsCertainlyRejected))
        {
            return null;
        }

        // The fault is certain if the opposite choice of TLS would be admitted. If not, the pooler may connect from another address than
        // the one that its clients use, and the rules may admit that address.
        var needsOtherTls = logins.Exists(login => MethodOf(login with { UsesTls = !usesTls }) is not null);
        var cause = $"pg_hba.conf admits no application's role {(usesTls ? "with" : "without")} TLS";
        return new(subject, part, cause, IsCertain: needsOtherTls);

        bool IsCertainlyRejected(SessionLogin login) => Find(login) is (Rule: null or { Rejects: true }, IsCertain: true);
    }

    public static bool AsksForTls(string poolerMode) => poolerMode is not ("disable" or "allow");

    private (HbaRule? Rule, bool IsCertain) Find(SessionLogin login) => _rules is null
        ? (null, false)
        : _matcher.Find(_rules, login with { Roles = server.Roles.GetValueOrDefault(login.User)?.MemberOf ?? [] });

    // ByRule, ByPassword and ByPrivileges each return the cause of a refusal, or null for none.
    private static string? ByRule(HbaRule? rule, KnownLogin known) => rule switch
    {
        null => $"pg_hba.conf has no rule for it {(known.Login.UsesTls ? "with" : "without")} TLS",
        { Rejects: true } => $"the rule '{rule.Text}' matches it",
        // The rule now asks for something else than before, such as a certificate, which the client may not have. If the earlier method is
        // unknown, no change is assumed.
        { UsesPassword: false, Method: not "trust" } when known.Method is not null && !IsSameMethod(known.Method, rule.Method) =>
            $"it has logged in with {known.Method}, but its rule is '{rule.Text}'",
        _ => null,
    };

    // For these methods, pg_hba_file_rules shows default options that the file lacks: include_realm or clientcert. Whether the method has
    // options therefore depends on where the rule was read.
    private static bool IsSameMethod(string earlier, string present)
    {
        var name = earlier.Split(' ')[0];
        return name is "gss" or "sspi" or "cert" ? name == present.Split(' ')[0] : earlier == present;
    }

    // A rule's Method may be followed by options, as in "scram-sha-256 clientcert=verify-full", so only its first word is matched.
    private static string? ByPassword(HbaRule? rule, RoleFacts role) => (rule?.Method.Split(' ')[0], role) switch
    {
        // The rule is unknown, or does not check the role's password.
        (not ("scram-sha-256" or "md5" or "password"), _) => null,
        (_, { Password: "none" }) => "the role has no password",
        (_, { ValidSeconds: <= 0 }) => "the role's password has expired",
        ("scram-sha-256", { Password: "md5" }) => "the role has an MD5 password, but its rule requires scram-sha-256",
        _ => null,
    };

    private string? ByPrivileges(RoleFacts role, DatabaseAccess database) => (role, database) switch
    {
        ({ CanLogIn: false }, _) => "the role has NOLOGIN",
        (_, { AllowsConnections: false }) => "the database does not allow connections",
        // PostgreSQL exempts a superuser from the privilege CONNECT and from the limits below.
        ({ IsSuperuser: true }, _) => null,
        (_, { Grantees: { } grantees }) when !grantees.Intersect(role.Inherits).Any() => "the role lacks the privilege CONNECT",
        ({ FreeConnections: <= 0 }, _) => "the role has reached its connection limit",
        (_, { FreeConnections: <= 0 }) => "the database has reached its connection limit",
        _ => server.FreeConnections <= 0 ? "only the reserved slots of max_connections are free" : null,
    };
}
