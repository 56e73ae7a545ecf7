namespace PgCluster.Engine.Access;

/// <summary>
/// The results of the login checks for a caller with the read-only certificate role (<see cref="CallerRole.Reader"/>). Such a caller may
/// not see the server's access rules and roles, so the agent evaluates them and sends only these results.
/// </summary>
/// <param name="Faults">The known logins that would fail, without their causes.</param>
/// <param name="Poolers">The faults of the cluster's poolers, for every value of server_tls_sslmode, because only the caller knows which
/// one a pooler has.</param>
/// <param name="Doubt">See <see cref="AccessFacts.Doubt"/>.</param>
internal sealed record LoginVerdicts(IReadOnlyList<ServingFault> Faults, IReadOnlyList<PoolerVerdict> Poolers, string? Doubt)
{
    private const string HiddenCause = "the cause is shown only to an operator's certificate";

    // A client of version 0.4.0 ignores the verdicts, and would find no fault in the emptied access facts. With this text as the facts'
    // Doubt, it reports a warning instead of passing the check.
    private const string OldClientDoubt = "a reader gets only verdicts, which require a client of version 0.5.0";

    private static readonly string[] TlsModes = ["disable", "allow", "prefer", "require", "verify-ca", "verify-full"];

    /// <summary>
    /// The survey of a server as a reader may see it. It is built from scratch instead of copied, so that a property which is added to the
    /// survey later stays hidden from readers by default.
    /// </summary>
    /// <param name="others">The surveys of the other nodes, whose logins the server may have to accept.</param>
    public static ServingSurvey ForReader(ServingSurvey server, IEnumerable<ServingSurvey> others, ClusterConfig config)
    {
        var faults = ServingRule.LoginFaults(server.Access, ServingRule.LoginsFor(server, others))
            .Select(fault => fault with { Cause = HiddenCause }).Distinct();
        var rule = new LoginRule(server.Access);
        var poolers =
            from pooler in config.Poolers
            let host = config.Nodes.FirstOrDefault(node => node.Name == pooler.Node)?.Host ?? pooler.Host
            from mode in TlsModes
            let fault = rule.JudgePooler(pooler.Name, host, mode)
            where fault is not null
            select new PoolerVerdict(pooler.Name, mode, fault);

        // Of the roles, a reader sees only the names and the remaining time of those whose password expires soon.
        var expiring = server.Access.Roles.Where(role => ServingRule.ExpiresSoon(role.Value)).ToDictionary(
            role => role.Key,
            role => new RoleFacts(
                CanLogIn: true, IsSuperuser: false, Password: null, role.Value.ValidSeconds, FreeConnections: null, MemberOf: [],
                Inherits: []));
        var access = new AccessFacts(expiring, new Dictionary<string, DatabaseAccess>(), server.Access.OffersTls, FreeConnections: 0)
        {
            Doubt = OldClientDoubt,
        };
        return new(server.Faults, server.IsReadOnly, access, Logins: [], DatabaseNeeds.None)
        {
            Ages = server.Ages,
            ChecksumFailures = server.ChecksumFailures,
            Verdicts = new([.. faults], [.. poolers], server.Access.Doubt),
        };
    }
}

/// <summary>The fault that a pooler has if its server_tls_sslmode is <paramref name="TlsMode"/>.</summary>
internal sealed record PoolerVerdict(string Pooler, string TlsMode, ServingFault Fault);
