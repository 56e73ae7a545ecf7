using PgCluster.Engine.Access;

namespace PgCluster.Engine.Operations;

/// <summary>
/// Checks whether each node could serve the applications: its databases accept sessions, and its access rules admit the known logins. The
/// facts come from each node's <see cref="ServingSurvey"/>.
/// </summary>
internal static class ServingChecks
{
    public const string Databases = "ServesDatabases";
    public const string Logins = "ServesLogins";

    public const string DatabaseRemedy = "install the missing locale, package or file, or correct the setting; "
        + "Update-PgCluster installs the locales and packages, and PostgreSQL may need a restart after locale-gen; "
        + "Repair-PgClusterNode -Method Clone replaces a standby's data files";

    private const string Expiry = "PasswordExpiry";

    private const string LoginRemedy = "correct the role, the database, pg_hba.conf, or the TLS setting that is named; "
        + "at a connection limit, find the sessions with Get-PgActivity; if the refusal is intended, "
        + "terminate the sessions, and drop the role or reject it with Add-PgClusterAccess";

    public static IReadOnlyList<string> Names { get; } = [Databases, Logins, Expiry, WraparoundCheck.Name, DamagedPagesCheck.Name];

    /// <summary>The checks of Test-PgCluster. Other checks report a server that is down.</summary>
    public static IEnumerable<PreflightCheck> Run(ClusterView view) =>
    [
        .. Judge(view, [.. view.Nodes.Where(node => node.AcceptsConnections)], fails: fault => fault.IsCertain), .. Expiring(view),
        .. WraparoundCheck.Run(view), .. DamagedPagesCheck.Run(view),
    ];

    /// <summary>The checks of nodes that may take the primary's place. A fault that the primary has too is only a warning.</summary>
    public static IEnumerable<PreflightCheck> OfSuccessors(ClusterView view, Func<string, bool> isSuccessor)
    {
        ServingFault[] excused = view.Primary is { } primary ? [.. FaultsOf(view, primary)] : [];
        return Judge(
            view, [.. view.Nodes.Where(node => node.AcceptsConnections && isSuccessor(node.Name))],
            fails: fault => fault.CountsAgainstPromotion() && !fault.IsAmong(excused));
    }

    public static int CountFaults(ClusterView view, NodeObservation node) =>
        FaultsOf(view, node).Count(f => f.CountsAgainstPromotion()) + ServingRule.CountDamagedDatabases(node.Serving);

    /// <summary>The databases that a restart of these nodes would put out of service.</summary>
    public static IEnumerable<PreflightCheck> OfRestart(IEnumerable<NodeObservation> nodes) =>
        from node in nodes
        from finding in ServingRule.DescribeDatabases(node.Serving?.Faults.Where(fault => fault.BeginsAtRestart) ?? [])
        select new PreflightCheck(
            Databases, CheckStatus.Failed, $"on {node.Name}, {finding.Text}", "generate the locale first; Update-PgCluster does that",
            Reason.PreflightFailed) { Node = node.Name, Objects = finding.Subjects };

    /// <summary>
    /// Verifies that a new node could take the primary's place, and returns the evidence. The last step of adding a node calls it.
    /// </summary>
    /// <exception cref="PgClusterException">The node fails where the primary does not.</exception>
    public static string Require(ClusterView view, string node)
    {
        var checks = OfSuccessors(view, name => name == node).ToList();
        return checks.Find(check => check.Status == CheckStatus.Failed) is { } failed
            ? throw new PgClusterException(Reason.NodeNotReady, failed.InOneLine()) { Target = node }
            : string.Join("; ", checks.Select(check => check.Evidence));
    }

    public static IEnumerable<ServingFault> FaultsOf(ClusterView view, NodeObservation node) => node.Serving is { } server
        ? [.. ServingRule.DatabaseFaults(server), .. LoginFaults(view, server)]
        : [];

    public static IReadOnlyList<KnownLogin> LoginsFor(ClusterView view, ServingSurvey server) =>
        ServingRule.LoginsFor(server, view.Nodes.Select(node => node.Serving).OfType<ServingSurvey>());

    public static IEnumerable<ServingFault> PoolerFaults(ClusterView view, AccessFacts server) =>
        from pooler in FailoverChecks.PoolersInUse(view).Select(observed => observed.Pooler)
        where pooler.Settings?.ServerTlsMode is not null
        let host = view.Nodes.FirstOrDefault(node => node.Name == pooler.Node)?.Node.Host ?? pooler.Host
        let fault = new LoginRule(server).JudgePooler(pooler.Name, host, pooler.Settings!.ServerTlsMode!)
        where fault is not null
        select fault;

    /// <summary>The faults of the known logins and of the poolers.</summary>
    private static IEnumerable<ServingFault> LoginFaults(ClusterView view, ServingSurvey server)
    {
        // A caller with read-only access may not see the access rules, and gets the agent's verdicts instead. For any other caller, the
        // logins are judged here. An agent's verdict on a pooler counts only if it is for the TLS mode that the pooler has now.
        if (server.Verdicts is not { } verdicts)
        {
            return ServingRule.LoginFaults(server.Access, LoginsFor(view, server)).Concat(PoolerFaults(view, server.Access));
        }

        var modes = FailoverChecks.PoolersInUse(view).Select(one => (one.Pooler.Name, one.Pooler.Settings?.ServerTlsMode)).ToList();
        return verdicts.Faults.Concat(verdicts.Poolers.Where(one => modes.Contains((one.Pooler, one.TlsMode))).Select(one => one.Fault));
    }

    /// <summary>Why the logins could not be checked completely; null if they were.</summary>
    private static string? DoubtOf(ServingSurvey server) => server.Verdicts is { } verdicts ? verdicts.Doubt : server.Access.Doubt;

    private static IEnumerable<PreflightCheck> Judge(ClusterView view, NodeObservation[] nodes, Func<ServingFault, bool> fails)
    {
        var names = string.Join(", ", nodes.Select(node => node.Name));
        if (nodes.Length == 0)
        {
            return [];
        }

        return
        [
            .. nodes.SelectMany(OfDatabases).DefaultIfEmpty(new(
                Databases, CheckStatus.Passed, $"on {names}, every database accepts a new session and has its libraries and locales")),
            .. nodes.SelectMany(OfLogins).DefaultIfEmpty(new(Logins, CheckStatus.Passed, $"{names} would accept every known login again")),
        ];

        IEnumerable<PreflightCheck> OfDatabases(NodeObservation node) => node.Serving is { } server
            ? Checks(Databases, node, ServingRule.DatabaseFaults(server), ServingRule.DescribeDatabases, DatabaseRemedies.For)
            : [NotTried(Databases, node)];

        IEnumerable<PreflightCheck> OfLogins(NodeObservation node) => node.Serving is not { } server ? [NotTried(Logins, node)] :
        [
            .. Checks(Logins, node, LoginFaults(view, server), ServingRule.DescribeLogins, _ => LoginRemedy),
            .. new[] { DoubtOf(server) }.OfType<string>().Select(doubt => new PreflightCheck(
                Logins, CheckStatus.Warning, $"the logins to {node.Name} were not checked completely: {doubt}",
                "reload PostgreSQL, or grant the privileges that Get-Help about_PgGuide_existing lists") { Node = node.Name }),
        ];

        // Faults with the same status and remedy are described together.
        IEnumerable<PreflightCheck> Checks(
            string name, NodeObservation node, IEnumerable<ServingFault> faults,
            Func<IEnumerable<ServingFault>, IEnumerable<(string Text, string[] Subjects)>> describe, Func<ServingFault, string> remedy) =>
            from fault in faults
            group fault by (Status: fails(fault) ? CheckStatus.Failed : CheckStatus.Warning, Remedy: remedy(fault)) into same
            from finding in describe(same)
            select new PreflightCheck(name, same.Key.Status, $"on {node.Name}, {finding.Text}", same.Key.Remedy, Reason.TargetNotEligible)
            {
                Node = node.Name, Objects = finding.Subjects,
            };
    }

    private static PreflightCheck NotTried(string name, NodeObservation node) => new(
        name, CheckStatus.Warning, $"{node.Name} was not checked: {node.ServingError ?? "its agent was not asked"}",
        Remedies.ForUnread("0.3.0")) { Node = node.Name };

    /// <summary>
    /// Checks the password expiry of every role on the primary, including roles whose sessions are too short or too rare to be seen.
    /// </summary>
    private static IEnumerable<PreflightCheck> Expiring(ClusterView view) => view.Primary switch
    {
        { Serving: { } server } => Expiring(server),
        { AcceptsConnections: true } primary => [NotTried(Expiry, primary)],
        _ => [],
    };

    private static IEnumerable<PreflightCheck> Expiring(ServingSurvey server) =>
        (from role in server.Access.Roles
         where ServingRule.ExpiresSoon(role.Value)
         group role.Key by role.Value.ValidSeconds > 0 ? $"expire within {ServingRule.ExpiryNotice.Days} days" : "have expired" into roles
         select new PreflightCheck(Expiry, CheckStatus.Warning, $"the passwords of these roles {roles.Key}: {ServingRule.Listed(roles)}",
             "run ALTER ROLE with a later VALID UNTIL, or drop the role") { Objects = [.. roles] })
        .DefaultIfEmpty(new(Expiry, CheckStatus.Passed, $"no password expires within {ServingRule.ExpiryNotice.Days} days"));
}
